package settings

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

func (v *Values) dataDir() Setting {
	byDefault, help := "/var/lib/kiosc",
		msg.Text("Directory for this node's data and keys. Defaults to `/var/lib/kiosc-agent` for agents and `data` "+
			"for `kiosc dev`. The systemd units create the default directories; add any other to `ReadWritePaths=`.")
	switch v.of {
	case Agent:
		byDefault = "/var/lib/kiosc-agent"
	case Dev:
		byDefault = "data"
	case Command:
		byDefault, help = "", "Data directory of the local manager (default `/var/lib/kiosc` if installed, otherwise "+
			"`data`)."
	}
	return Setting{"KIOSC_DATA_DIR", "data-dir", Node, text(&v.DataDir, byDefault), help}
}

func (v *Values) commands() Section {
	return Section{
		Title: "CLI", Of: Command,
		About: "Set these in the shell that runs [`kiosc` commands](cli.md), not in the environment of a manager or " +
			"agent.",
		Settings: []Setting{
			{"KIOSC_ADDR", "", Node, pasted(text(&v.Addr, ""), notation.URL).like("https://kiosc.example.org"),
				"URL of the site to connect to, instead of the local manager."},
			{"KIOSC_TOKEN", "", Node, pasted(secret(&v.Token), notation.Token).like("kiosc_…"),
				"API token for `KIOSC_ADDR`. It has the permissions of its user."},
			{"KIOSC_CA_FILE", "", Node, authorities(&v.CAs).like("/etc/kiosc/ca.pem"),
				"PEM file of CAs to trust for `KIOSC_ADDR`. Defaults to the system's CAs."},
			{"KIOSC_BACKUP_PASSPHRASE", "passphrase-file", Node,
				secret(&v.Passphrase).keepUndecoded(&v.UndecodedPassphrase).like("a-long-passphrase"),
				"Passphrase for `kiosc backup` and `kiosc restore`. Defaults to `KIOSC_BACKUPS_PASSPHRASE`."},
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
