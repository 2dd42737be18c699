package settings

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"kiosc/agent"
	"kiosc/agent/engine"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager"
	"kiosc/manager/external/mail"
	"kiosc/manager/service/site"
)

// nodeValues are the settings whose types come from server packages.
type nodeValues struct {
	Manager manager.Config
	Agent   agent.Config
	Engine  engine.Config

	// Settings from which others follow.
	appDomain, siteMode    string
	acmeKey, webhookSecret string

	s3          s3.Config
	mail        mail.Config
	directories [2]struct {
		on bool
		manager.DirectoryConfig
	}
	openID struct {
		on bool
		manager.OpenIDConfig
	}
}

// tableOfCommands is the part of the table that commands read. There are a hundred of them, and each has settings of
// its own.
func (v *Values) tableOfCommands() []Section {
	return []Section{{Of: Manager | Agent | Dev, Settings: []Setting{v.dataDir()}}, v.store(), v.commands()}
}

func (v *Values) store() Section {
	return Section{
		Title: s3Title, Of: Manager | Dev,
		About: "These apply to backups and a content store at an `s3://` URL. `kiosc restore` and `kiosc backup " +
			"verify` also read them.",
		Settings: []Setting{
			{"AWS_ENDPOINT_URL", "s3-endpoint", Node, text(&v.s3.Endpoint, "").like("https://s3.example.org"),
				"S3 endpoint URL. Defaults to Amazon S3."},
			{"AWS_REGION", "s3-region", Node, text(&v.s3.Region, "").like("eu-central-1"),
				"Region of the bucket, if the S3 service doesn't report it."},
			{"AWS_ACCESS_KEY_ID", "s3-access-key", Node, text(&v.s3.AccessKey, "").like("kiosc"),
				"S3 access key ID. It needs permission to list, read, write and delete objects in the bucket."},
			{"AWS_SECRET_ACCESS_KEY", "s3-secret-key-file", Node,
				secret(&v.s3.SecretKey).like("as-the-store-shows-it"), "S3 secret access key."},
			{"AWS_SESSION_TOKEN", "s3-session-token-file", Node, secret(&v.s3.SessionToken).like("token"),
				"Session token for temporary S3 credentials."},
			{"KIOSC_S3_ROLE_ENDPOINT", "s3-role-endpoint", Node,
				text(&v.s3.RoleEndpoint, "").like("http://127.0.0.1:9911"),
				"URL of an EC2-compatible metadata service, to use an IAM role instead of an access key."},
			{"AWS_CA_BUNDLE", "s3-ca-file", Node, authorities(&v.s3.CAs).like("/etc/kiosc/s3-ca.pem"),
				"PEM file of CAs to trust for the S3 endpoint. Defaults to the system's CAs."},
		},
	}
}

// Hashes are for comparing what must be the same on all managers, by the names of the settings. They are too short to
// reveal a secret.
func (v *Values) Hashes() map[string]uint32 {
	all := make(map[string]uint32)
	for _, s := range v.used {
		if s.Scope == Site && s.Value.canonical != nil {
			sum := sha256.Sum256([]byte(s.Variable + "=" + s.Value.canonical()))
			all[s.Variable] = binary.BigEndian.Uint32(sum[:])
		}
	}
	return all
}

// Shown are the settings with their values, for administrators. Secrets are masked.
func (v *Values) Shown() (list []site.Setting) {
	sections := make(map[string]msg.Text)
	for _, section := range v.sections {
		for _, s := range section.Settings {
			sections[s.Variable] = section.Title
		}
	}
	for _, s := range v.used {
		one := site.Setting{
			Variable: s.Variable,
			Value:    s.Value.String(),
			Source:   s.Value.source,
			Site:     s.Scope == Site,
			Section:  cmp.Or(sections[s.Variable], sections[strings.TrimSuffix(s.Variable, inFile)]),
			Help:     msg.Plain(s.Help),
			Form:     s.Value.form,
			Default:  s.Value.byDefault,
			Limits:   s.Value.limits,
			Title:    s.Value.title,
		}
		if s.Value.secret && one.Value != "" {
			one.Value = spec.Masked
		}
		list = append(list, one)
	}
	return list
}
