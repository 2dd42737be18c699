package settings

// tableOfCommands is the part of the table that commands read. There are a hundred of them, and each has settings of
// its own.
func (v *Values) tableOfCommands() []Section {
	return []Section{{Of: Manager | Agent | Dev, Settings: []Setting{v.dataDir()}}, v.store(), v.commands()}
}

func (v *Values) dataDir() Setting {
	byDefault, help := "/var/lib/kiosc", "Directory of this node's data, with its keys. By default that of agents is "+
		"`/var/lib/kiosc-agent`, and that of `kiosc dev` is `data`. The systemd units make these; any other has to "+
		"be named in `ReadWritePaths=`."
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

func (v *Values) store() Section {
	return Section{
		Title: "An S3 store", Of: Manager | Dev,
		About: "The store for backups in `s3://…`. `kiosc restore` and `kiosc backup verify` read these settings, " +
			"too, which have the names that other programs for S3 know.",
		Settings: []Setting{
			{"AWS_ENDPOINT_URL", "s3-endpoint", Node, text(&v.s3.Endpoint, "").like("https://s3.example.org"),
				"Address of the S3 store; by default Amazon's."},
			{"AWS_REGION", "s3-region", Node, text(&v.s3.Region, "").like("eu-central-1"),
				"Region of the bucket, for S3 stores that don't tell it."},
			{"AWS_ACCESS_KEY_ID", "s3-access-key", Node, text(&v.s3.AccessKey, "").like("kiosc"),
				"Access key for the S3 store. It may list, read, write and remove files in the bucket."},
			{"AWS_SECRET_ACCESS_KEY", "s3-secret-key-file", Node,
				secret(&v.s3.SecretKey).like("as-the-store-shows-it"), "Secret key that belongs to it."},
			{"AWS_CA_BUNDLE", "s3-ca-file", Node, authorities(&v.s3.CAs).like("/etc/kiosc/s3-ca.pem"),
				"PEM file of the CAs that may have signed the S3 store's certificate; by default those of the system."},
		},
	}
}

func (v *Values) commands() Section {
	return Section{
		Title: "Commands", Of: Command,
		About: "These are for people who run commands, and don't belong into the environment of a manager or an agent.",
		Settings: []Setting{
			{"KIOSC_ADDR", "", Node, text(&v.Addr, "").like("https://kiosc.example.org"),
				"Address of the manager that commands talk to, instead of the one on this machine."},
			{"KIOSC_TOKEN", "", Node, secret(&v.Token).like("kiosc_…"),
				"API token for commands with `KIOSC_ADDR`, which may do what its user may."},
			{"KIOSC_CA_FILE", "", Node, authorities(&v.CAs).like("/etc/kiosc/ca.pem"),
				"PEM file of the CAs that may have signed the certificate at `KIOSC_ADDR`; by default those of the " +
					"system."},
			{"KIOSC_BACKUP_PASSPHRASE", "passphrase-file", Node,
				secret(&v.Passphrase).keepUndecoded(&v.UndecodedPassphrase).like("a-long-passphrase"),
				"Passphrase of `kiosc backup` and `kiosc restore`."},
		},
	}
}
