package settings

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

func (v *Values) dataDir() Setting {
	byDefault, help := "/var/lib/kiosc",
		msg.Text("Directory of this node's data, with its keys. By default that of agents is "+
			"`/var/lib/kiosc-agent`, and that of `kiosc dev` is `data`. The systemd units make these; any other has "+
			"to "+
			"be named in `ReadWritePaths=`.")
	switch v.of {
	case Agent:
		byDefault = "/var/lib/kiosc-agent"
	case Dev:
		byDefault = "data"
	case Command:
		byDefault, help = "", "Data directory of the running manager; by default `/var/lib/kiosc` where one is "+
			"installed, else `data`."
	}
	return Setting{"KIOSC_DATA_DIR", "data-dir", Node, text(&v.DataDir, byDefault), help}
}

func (v *Values) commands() Section {
	return Section{
		Title: "Commands", Of: Command,
		About: "These are for people who run commands, and don't belong into the environment of a manager or an agent.",
		Settings: []Setting{
			{"KIOSC_ADDR", "", Node, pasted(text(&v.Addr, ""), notation.URL).like("https://kiosc.example.org"),
				"Address of the manager that commands talk to, instead of the one on this machine."},
			{"KIOSC_TOKEN", "", Node, pasted(secret(&v.Token), notation.Token).like("kiosc_…"),
				"API token for commands with `KIOSC_ADDR`, which may do what its user may."},
			{"KIOSC_CA_FILE", "", Node, authorities(&v.CAs).like("/etc/kiosc/ca.pem"),
				"PEM file of the CAs that may have signed the certificate at `KIOSC_ADDR`; by default those of the " +
					"system."},
			{"KIOSC_BACKUP_PASSPHRASE", "passphrase-file", Node,
				secret(&v.Passphrase).keepUndecoded(&v.UndecodedPassphrase).like("a-long-passphrase"),
				"Passphrase of `kiosc backup` and `kiosc restore`; by default `KIOSC_BACKUPS_PASSPHRASE`."},
		},
	}
}

// inheritPassphrase gives a command that has no passphrase that of the scheduled backups.
func (v *Values) inheritPassphrase(given map[string]string) {
	const own, scheduled = "KIOSC_BACKUP_PASSPHRASE", "KIOSC_BACKUPS_PASSPHRASE"
	values := make(map[string]*Value)
	for _, s := range v.used {
		if suffix, ok := strings.CutPrefix(s.Variable, own); ok {
			if s.Value.source != "" || given[s.Variable] != "" {
				return
			}
			values[scheduled+suffix] = s.Value
		}
	}
	for name, value := range values {
		if given[name] != "" {
			value.text, value.source = given[name], name
		}
	}
}
