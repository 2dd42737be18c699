package settings_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/external/ldap"
	"kiosc/manager/external/oidc"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/service/people"
	"kiosc/manager/service/upstream"
	"kiosc/manager/settings"
)

// read reads the settings of a program from an environment with a variable on each line, of which the later ones win,
// and from flags.
func read(t *testing.T, of settings.Program, environment string, flags ...string) (*settings.Values, error) {
	t.Helper()
	v := settings.New(of)
	set := pflag.NewFlagSet("kiosc", pflag.ContinueOnError)
	v.Use(set)
	require.NoError(t, set.Parse(append([]string{"--data-dir", t.TempDir()}, flags...)))
	return v, v.Read(strings.Split(environment, "\n"))
}

// file makes a file and returns its path.
func file(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestDefaults(t *testing.T) {
	v, err := read(t, settings.Dev, "KIOSC_NODE_GRACE=\nHOME=/root")
	require.NoError(t, err)
	require.Equal(t, time.Minute, v.Manager.NodeGrace, "an empty variable counts as none")
	require.Equal(t, "127.0.0.1:8080", v.Manager.Listen)
	require.Equal(t, state.DefaultLogLimits, v.Manager.LogLimits)
	require.Equal(t, upstream.Settings{Interval: 5 * time.Minute, DefaultAdmin: "admin"}, v.Manager.Site.Upstream)
	require.Nil(t, v.Manager.OpenID)
	require.Empty(t, v.Manager.Directories)
	host, _ := os.Hostname()
	require.Equal(t, host, v.Name)
	require.Empty(t, v.Notices)
}

func TestFlagsGoBeforeVariables(t *testing.T) {
	v, err := read(t, settings.Dev,
		"KIOSC_NODE_GRACE=2m\nKIOSC_SYNC_GRACE=90\nPROJECTROLES_TARGET_CREATE=0\nKIOSC_LABEL=a=b",
		"--node-grace", "3m", "--allow-local-users", "--label", "disk=ssd", "--label", "gpu=true, rack=7",
		"--task-schedule", "check=1m", "--task-schedule", "sync=*/5 * * * 1,2; orphans=off")
	require.NoError(t, err)
	require.Equal(t, 3*time.Minute, v.Manager.NodeGrace)
	require.Equal(t, 90*time.Second, v.Manager.SyncGrace)
	require.True(t, v.Manager.Site.Upstream.NoCreate)
	require.True(t, v.Manager.Site.LocalUsers)
	require.Equal(t, map[string]string{"disk": "ssd", "gpu": "true", "rack": "7"}, v.Agent.Labels)
	require.Equal(t, map[string]string{"check": "1m", "sync": "*/5 * * * 1,2", "orphans": "off"}, v.Manager.Schedules)
}

// TestExamples reads every setting as the documentation writes it.
func TestExamples(t *testing.T) {
	for _, of := range []settings.Program{settings.Manager, settings.Agent} {
		v := settings.New(of)
		v.Use(pflag.NewFlagSet("kiosc", pflag.ContinueOnError))
		for _, section := range v.Sections() {
			for _, s := range section.Settings {
				// Paths and tokens of the examples are none of this machine's.
				if err := v.Read([]string{s.Variable + "=" + s.Value.Example()}); err != nil {
					require.NotRegexp(t, `^`+s.Variable+` is .*: give `, err.Error())
					require.NotContains(t, err.Error(), "is not a setting")
				}
			}
		}
	}
}

func TestAllMistakesAreReportedByTheNamesThatWereGiven(t *testing.T) {
	_, err := read(t, settings.Manager,
		"KIOSC_NODE_GRACE=1s\nKIOSC_LISTN=:80\nKIOSC_LOG_LEVEL=loud\nKIOSC_SESSION_IDLE=500h",
		"--listen", "1.2.3.4", "--figures-every", "1ms", "--session-life", "100h")
	require.Equal(t, settings.Mistakes{
		"KIOSC_LISTN is not a setting; did you mean KIOSC_LISTEN?",
		`KIOSC_LOG_LEVEL is "loud": enter debug, info, warn or error`,
		`--listen is "1.2.3.4": enter an address with a port, such as 127.0.0.1:8080`,
		`KIOSC_NODE_GRACE is "1s": enter a duration of at least 5s`,
		`--figures-every is "1ms": enter a duration between 1s and 10m`,
		bootstrap.ErrNoCluster.Error(),
		"KIOSC_SESSION_IDLE is 500h, which exceeds the maximum session length of 100h (--session-life)",
	}, err)
	require.True(t, strings.HasPrefix(err.Error(), "7 settings are invalid:\n  KIOSC_LISTN"))
}

func TestMistakes(t *testing.T) {
	secret := file(t, "the-secret\n")
	for given, want := range map[string]string{
		"KIOSC_CERT_LIFE=30s":                                            "at least 1m",
		"KIOSC_RAFT_LOG=foo":                                             "enter one of boltdb, wal",
		"KIOSC_URL=kiosc.test":                                           "specify a URL such as https:",
		"KIOSC_APP_DOMAIN=apps.test":                                     "KIOSC_APP_DOMAIN needs KIOSC_URL",
		"KIOSC_URL=x\nKIOSC_APP_DOMAIN=apps.test":                        `KIOSC_URL is "x"`,
		"KIOSC_URL=http://kiosc.test\nKIOSC_HTTP_LISTEN=:80":             "must be an https URL",
		"KIOSC_APP_ORIGIN_URL=http://b.test":                             "KIOSC_APP_ORIGIN_URL needs KIOSC_URL",
		"KIOSC_URL=http://a.test\nKIOSC_APP_ORIGIN_URL=http://b.test/x":  "enter a URL without a path",
		"KIOSC_URL=https://a.test\nKIOSC_APP_ORIGIN_URL=http://b.test":   "must use https",
		"KIOSC_URL=http://a.test\nKIOSC_APP_ORIGIN_URL=http://A.test:80": "another host name or port",
		"KIOSC_URL=http://a.test\nKIOSC_APP_ORIGIN_URL=http://a.test:0":  "between 1 and 65535",
		"KIOSC_URL=http://apps.test\nKIOSC_APP_DOMAIN=apps.test":         "must not be within the app domain",
		"KIOSC_TRUSTED_PROXIES=127.0.0.1,10.0.0.0/40":                    `"10.0.0.0/40" is not an IP address`,
		"KIOSC_TASK_SCHEDULE=check":                                      "does not have the format name=schedule",
		"KIOSC_TASK_SCHEDULE=check=now and then":                         "not a valid schedule",
		"KIOSC_TASK_SCHEDULE=unheard-of=1m":                              `unknown task "unheard-of"; the tasks are check, `,
		"KIOSC_BACKUPS_DIR=/srv\nKIOSC_BACKUPS_PASSPHRASE=short":         "at least 12 characters",
		"KIOSC_WEBHOOK_URL=https://chat.example.org":                     "needs KIOSC_WEBHOOK_SECRET",
		"KIOSC_WEBHOOK_SECRET=hidden":                                    "openssl rand",
		"KIOSC_TLS_CERT=/none.pem":                                       "needs both KIOSC_TLS_CERT and KIOSC_TLS_KEY",
		"KIOSC_TLS_CERT=/none.pem\nKIOSC_TLS_KEY=/none":                  "KIOSC_TLS_CERT and KIOSC_TLS_KEY: reading",
		"KIOSC_DOCKER_MAX_ULIMIT_NOFILE_HARD=1000": "exceeds the hard limit of 1000 " +
			"(KIOSC_DOCKER_MAX_ULIMIT_NOFILE_HARD)",
		"KIOSC_DOCKER_ADD_CAPABILITIES=cap_sys_ptrace,all":                     "SYS_PTRACE",
		"KIOSC_DOCKER_ACTION_MIN_DELAY=soon":                                   "a number of seconds",
		"FILESFOLDERS_MAX_UPLOAD_SIZE=1GiB":                                    "between 1B and 128MiB",
		"KIOSC_DOCKER_WEB_SERVER=Kiosc Web":                                    "lowercase",
		"KIOSC_ADMIN_PASSWORD=short":                                           "KIOSC_ADMIN_PASSWORD is not valid: ",
		"EMAIL_URL=smtp://mail.example.org":                                    "EMAIL_URL and EMAIL_SENDER: ",
		"PROJECTROLES_SITE_MODE=BOTH":                                          "enter one of SOURCE, TARGET",
		"PROJECTROLES_TARGET_SYNC_INTERVAL=0":                                  "between 1 and 10080",
		"KIOSC_UPSTREAM_URL=https://sodar.example.org":                         "must be set together",
		"KIOSC_UPSTREAM_CA_FILE=" + secret:                                     "no CA certificates",
		"KIOSC_UPSTREAM_SECRET=s\nKIOSC_UPSTREAM_URL=http://sodar.example.org": "unencrypted",
		"KIOSC_UPSTREAM_SECRET=s\nKIOSC_UPSTREAM_SECRET_FILE=" + secret:        "both set the same secret",
		"KIOSC_LABEL=bad":                                                      "does not have the format name=value",
		"KIOSC_SUBNET_POOL=10.0.0":                                             "a CIDR range",
		"KIOSC_APP_ACCESS=db:5432":                                             "is not an IPv4 address",
	} {
		_, err := read(t, settings.Dev, given)
		require.IsType(t, settings.Mistakes{}, err, given)
		require.Len(t, err, 1, given)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "the-secret")
	}
}

func TestBackups_InAnS3StoreNeedAKey(t *testing.T) {
	given := "KIOSC_BACKUPS_DIR=s3://backups\nKIOSC_BACKUPS_PASSPHRASE=long enough it is\nAWS_ENDPOINT_URL="
	_, err := read(t, settings.Dev, given+"https://s3.test")
	require.ErrorContains(t, err, "KIOSC_BACKUPS_DIR: S3 storage needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	const keys = "\nAWS_ACCESS_KEY_ID=kiosc\nAWS_SECRET_ACCESS_KEY=the-secret"
	_, err = read(t, settings.Dev, given+"s3.test"+keys)
	require.ErrorContains(t, err, "must be a URL such as https://s3.example.org")
	const role = "https://s3.test\nKIOSC_S3_ROLE_ENDPOINT="
	_, err = read(t, settings.Dev, given+role+"http://127.0.0.1:1") // reading settings opens no connection
	require.NoError(t, err)
	_, err = read(t, settings.Dev, given+role+"http://127.0.0.1:1"+keys)
	require.ErrorContains(t, err, "not both")
	_, err = read(t, settings.Dev, given+role+"true")
	require.ErrorContains(t, err, "must be an http or https URL")
	v, err := read(t, settings.Dev, given+"https://s3.test"+keys)
	require.NoError(t, err)
	require.NotNil(t, v.Manager.Backups.Bucket)
}

// TestACME_NeedsWhatGoesWithIt adds to settings that are right.
func TestACME_NeedsWhatGoesWithIt(t *testing.T) {
	cert, key := testbed.MakeCertificate(t, "kiosc.test")
	files := "KIOSC_TLS_CERT=" + file(t, string(cert)) + "\nKIOSC_TLS_KEY=" + file(t, string(key))
	for more, want := range map[string]string{
		"":                               "",
		"KIOSC_TLS_SELF_SIGNED=1":        "",
		"KIOSC_ACME_DIRECTORY=acme.test": "must be an https URL, such as https://acme-v02",
		"KIOSC_URL=":                     "needs KIOSC_URL to be an https URL",
		"KIOSC_URL=https://127.0.0.1":    "needs KIOSC_URL to be an https URL",
		"KIOSC_APP_DOMAIN=apps.test":     "KIOSC_APP_DOMAIN needs KIOSC_ACME_DNS_HOOK",
		"KIOSC_ACME_DNS_HOOK=/none":      "KIOSC_ACME_DNS_HOOK can't be run",
		"KIOSC_ACME_EAB_KEY_ID=1":        "must be set together",
		"KIOSC_ACME_EAB_KEY_ID=1\nKIOSC_ACME_EAB_KEY=a-secret.": "KIOSC_ACME_EAB_KEY is not valid Base64url",
		files: "set only one of them",
	} {
		_, err := read(t, settings.Dev, "KIOSC_ACME_DIRECTORY=https://acme.test\nKIOSC_URL=https://kiosc.test\n"+more)
		if want == "" {
			require.NoError(t, err, more)
			continue
		}
		require.Len(t, err, 1, more)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "a-secret")
	}
}

func TestNames(t *testing.T) {
	for name, want := range map[string]string{
		"KIOSC_LISTN":                  "did you mean KIOSC_LISTEN?",
		"kiosc_listen":                 "did you mean KIOSC_LISTEN?",
		"KIOSC_ADMIN_PASSWORD_FIL":     "did you mean KIOSC_ADMIN_PASSWORD_FILE?",
		"PROJECTROLES_DELEGATES_LIMIT": "did you mean PROJECTROLES_DELEGATE_LIMIT?",
		"AUTH_LDAP_SERVER_URL":         "did you mean AUTH_LDAP_SERVER_URI?",
		"SOCIAL_AUTH_OIDC_SECRTE":      "did you mean SOCIAL_AUTH_OIDC_SECRET?",
		"KIOSC_LISTEN_FILE":            "is not a setting", // no secret
	} {
		_, err := read(t, settings.Dev, name+"=1")
		require.ErrorContains(t, err, name+" is not a setting")
		require.ErrorContains(t, err, want)
	}
	// Other programs' names, those of the Makefile, the compose files and tests, and what an agent's file shares with a
	// manager's.
	_, err := read(t, settings.Dev,
		"HOME=/\nKIOSC_NO_INSTALL=1\nKIOSC_IMAGE=kiosc:1\nKIOSC_TESTBED_RUN=x\nKIOSC_JOIN=x\nEMAIL_ME=1\nno variable")
	require.NoError(t, err)
	_, err = read(t, settings.Dev, "KIOSC_API_URL=x\nKIOSC_APP_URL=x")
	require.NoError(t, err, "no setting may resemble the variables that scripts commonly define")
}

// TestTheOriginalsSettings reads those of its own example.
func TestTheOriginalsSettings(t *testing.T) {
	v, err := read(t, settings.Dev, `POSTGRES_USER=kiosc
DATABASE_URL=postgresql://kiosc@postgres/kiosc
DJANGO_ALLOWED_HOSTS=*
DJANGO_SECRET_KEY=secret
UVICORN_WORKERS=16
PROJECTROLES_SITE_MODE=SOURCE
CELERY_BROKER_URL=redis://redis:6379/0
KIOSC_SERVER_VERSION=main-0
KIOSC_NETWORK_MODE=docker-shared
KIOSC_DOCKER_NETWORK=kiosc-net
KIOSC_DOCKER_WEB_SERVER=kiosc-web
kIOSC_DOCKER_ACTION_MIN_DELAY=1
KIOSC_DOCKER_MAX_INACTIVITY=1
KIOSC_DOCKER_ACTION_MIN_DELAY=7
KIOSC_TOKEN=secret
PROJECTROLES_SEND_EMAIL=1`)
	require.NoError(t, err)
	require.Equal(t, 7*time.Second, v.Manager.Site.ActionMinDelay)
	notices := strings.Join(v.Notices, "\n")
	require.Len(t, v.Notices, 11)
	require.Contains(t, notices, "PROJECTROLES_SEND_EMAIL from Kiosc 0.5 is ignored: email is enabled if "+
		"EMAIL_URL is set")
	require.Contains(t, notices, "KIOSC_DOCKER_NETWORK from Kiosc 0.5 is ignored: each project has a "+
		"dedicated network")
	require.Contains(t, notices, "KIOSC_TOKEN applies only to CLI commands; remove it from this environment")
	require.NotContains(t, notices, "secret\n")
}

func TestGiven_HasNoSecrets(t *testing.T) {
	v, err := read(t, settings.Dev,
		"KIOSC_ADMIN_PASSWORD=the-secret-one\nEMAIL_URL=smtp://me:the-secret-two@mail\nEMAIL_SENDER=a@b.test")
	require.NoError(t, err)
	given := fmt.Sprint(v.Given())
	require.Contains(t, given, "KIOSC_ADMIN_PASSWORD=(secret)")
	require.NotContains(t, given, "the-secret")
}

func TestShown_HasEachSettingInASection(t *testing.T) {
	v, err := read(t, settings.Dev, "")
	require.NoError(t, err)
	for _, s := range v.Shown() {
		require.NotEmpty(t, s.Section, s.Variable)
	}
}

func TestSecretsFromFiles(t *testing.T) {
	secret := file(t, " with blanks \r\n")
	v, err := read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+secret+"\nSOCIAL_AUTH_OIDC_SECRET_FILE="+secret+`
ENABLE_OIDC=1
SOCIAL_AUTH_OIDC_OIDC_ENDPOINT=https://login.example.org
SOCIAL_AUTH_OIDC_KEY=kiosc`, "--upstream-secret-file", file(t, "s\n"), "--upstream-url", "https://sodar.example.org/", "--site-mode", "target")
	require.NoError(t, err)
	require.Equal(t, " with blanks ", v.Manager.AdminPassword)
	require.Equal(t, " with blanks ", v.Manager.OpenID.Provider.Secret)
	given := fmt.Sprint(v.Given())
	require.Contains(t, given, "PROJECTROLES_SITE_MODE=target")
	require.Contains(t, given, "KIOSC_ADMIN_PASSWORD_FILE="+secret)
	require.NotContains(t, given, "KIOSC_NODE_GRACE", "it is as by default")
	require.Equal(t, upstream.Settings{
		Target:       true,
		Interval:     5 * time.Minute,
		DefaultAdmin: "admin",
		URL:          "https://sodar.example.org",
		Secret:       "s",
	}, v.Manager.Site.Upstream)
	for content, want := range map[string]string{"": "empty", "\n": "empty"} {
		_, err = read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+file(t, content))
		require.ErrorContains(t, err, want)
	}
	_, err = read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+secret+"s")
	require.ErrorContains(t, err, "can't be read")
}

// TestTheFirstStartsSecretsAreReadOnce lets people delete the files.
func TestTheFirstStartsSecretsAreReadOnce(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "node"), 0o700))
	v, err := read(t, settings.Manager,
		"KIOSC_ADMIN_PASSWORD_FILE=/gone\nKIOSC_JOIN_TOKEN_FILE=/gone\nKIOSC_JOIN=m1:7443", "--data-dir", dir)
	require.NoError(t, err)
	require.Empty(t, v.JoinToken)
}

func TestTheFirstStart(t *testing.T) {
	const managers, agents = "kioscjoin-1-manager-", "kioscjoin-1-agent-"
	rest := strings.Repeat("ab", 32) + "-" + strings.Repeat("a", 32)
	for name, test := range map[string]struct {
		of   settings.Program
		args []string
		want string
	}{
		"manager with nothing": {settings.Manager, nil, "contains no cluster yet"},
		"manager with both": {settings.Manager, []string{"--bootstrap", "--join", "m1:7443"},
			"set only one of them"},
		"manager without token": {settings.Manager, []string{"--join", "m1:7443"}, "kiosc join-token manager"},
		"manager with agents' token": {settings.Manager, []string{"--join", "m1:7443", "--token", agents + rest},
			"kiosc join-token manager"},
		"agent with nothing":  {settings.Agent, nil, "kiosc join-token agent"},
		"agent without token": {settings.Agent, []string{"--join", "m1:7443"}, "kiosc join-token agent"},
		"agent with managers' token": {settings.Agent, []string{"--join", "m1:7443", "--token", managers + rest},
			"kiosc join-token agent"},
		"agent with half a token": {settings.Agent, []string{"--join", "m1:7443", "--token", agents}, "--token: "},
	} {
		_, err := read(t, test.of, "", test.args...)
		require.ErrorContains(t, err, test.want, name)
	}
	_, err := read(t, settings.Agent, "", "--join", "m1:7443", "--token", agents+rest)
	require.NoError(t, err)
}

// directories are the settings of two directories, as in the original's manual.
const directories = `ENABLE_LDAP=True
AUTH_LDAP_SERVER_URI=ldaps://one.example.org ldaps://two.example.org
AUTH_LDAP_BIND_DN=cn=kiosc,dc=acme,dc=test
AUTH_LDAP_BIND_PASSWORD= secret with blanks 
AUTH_LDAP_USER_SEARCH_BASE=ou=people,dc=acme,dc=test
AUTH_LDAP_USERNAME_DOMAIN=ACME
AUTH_LDAP_DOMAIN_PRINTABLE=Acme Institute
KIOSC_LDAP_GROUP_ROLES=[{"group": "CN=Mice, OU=Groups,dc=acme,dc=test", "project": "Lab / Mice", "role": "contributor"}]
KIOSC_LDAP_SUPERUSER_GROUP=cn=Chiefs,dc=acme,dc=test
ENABLE_LDAP_SECONDARY=1
AUTH_LDAP2_SERVER_URI=ldap://ldap.example.net
AUTH_LDAP2_START_TLS=yes
AUTH_LDAP2_BIND_DN=kiosc
AUTH_LDAP2_BIND_PASSWORD=x
AUTH_LDAP2_USER_FILTER=(uid=%(user)s)
AUTH_LDAP2_USER_SEARCH_BASE=dc=other
AUTH_LDAP2_USERNAME_DOMAIN=OTHER
AUTH_LDAP2_GROUP_SEARCH_BASE=ou=groups,dc=other
AUTH_LDAP2_GROUP_FILTER=(member=%(dn)s)
AUTH_LDAP2_ALLOW_PLAIN=no
AUTH_LDAP2_TIMEOUT=2s`

func TestDirectories(t *testing.T) {
	v, err := read(t, settings.Dev, directories)
	require.NoError(t, err)
	require.Equal(t, []manager.DirectoryConfig{{
		LDAP: ldap.Config{
			Prefix:       "AUTH_LDAP_",
			URIs:         []string{"ldaps://one.example.org", "ldaps://two.example.org"},
			BindDN:       "cn=kiosc,dc=acme,dc=test",
			BindPassword: " secret with blanks ",
			SearchBase:   "ou=people,dc=acme,dc=test",
			Domain:       "ACME",
			Printable:    "Acme Institute",
			UserFilter:   ldap.DefaultUserFilter,
			GroupFilter:  ldap.DefaultGroupFilter,
			Timeout:      ldap.DefaultTimeout,
		},
		Rules: people.GroupRules{Superuser: "cn=chiefs,dc=acme,dc=test", Roles: []people.GroupRule{
			{Group: "cn=mice,ou=groups,dc=acme,dc=test", Project: "Lab / Mice", Role: state.Contributor}}},
	}, {
		LDAP: ldap.Config{Prefix: "AUTH_LDAP2_", URIs: []string{"ldap://ldap.example.net"}, StartTLS: true,
			BindDN: "kiosc", BindPassword: "x", UserFilter: "(uid=%(user)s)", SearchBase: "dc=other", Domain: "OTHER",
			GroupSearchBase: "ou=groups,dc=other", GroupFilter: "(member=%(dn)s)", Timeout: 2 * time.Second},
	}}, v.Manager.Directories)
	v, err = read(t, settings.Dev, directories+"\nENABLE_LDAP=false\nENABLE_LDAP_SECONDARY=")
	require.NoError(t, err)
	require.Empty(t, v.Manager.Directories)

	const roles = "KIOSC_LDAP_GROUP_ROLES="
	for line, want := range map[string]string{
		"ENABLE_LDAP=maybe":                  "enter true or false",
		"ENABLE_LDAP=false":                  "ENABLE_LDAP_SECONDARY needs ENABLE_LDAP",
		"AUTH_LDAP2_START_TLS=2":             "enter true or false",
		"AUTH_LDAP2_USERNAME_DOMAIN=":        "AUTH_LDAP2_USERNAME_DOMAIN is missing",
		"AUTH_LDAP2_USERNAME_DOMAIN=acme":    "must differ",
		"AUTH_LDAP2_CA_CERT_FILE=/none":      "AUTH_LDAP2_CA_CERT_FILE cannot be read",
		"AUTH_LDAP_TIMEOUT=5":                "has no unit",
		"AUTH_LDAP_USER_FILTER=(uid=%s)":     "AUTH_LDAP_USER_FILTER has a %",
		"KIOSC_LDAP2_SUPERUSER_GROUP=chiefs": "not a valid DN",
		roles + "{}":                         "must have the format",
		roles + `[{"group": "dc=x", "project": "p", "rol": "guest"}]`:   "unknown field",
		roles + `[{"group": "dc=x", "role": "guest"}]`:                  "without a group or project",
		roles + `[{"group": "mice", "project": "p", "role": "guest"}]`:  "not a valid DN",
		roles + `[{"group": "dc=x", "project": "p", "role": "owner"}]`:  `invalid role "project owner"`,
		roles + `[{"group": "dc=x", "project": "p", "role": "guest"}]]`: "trailing data",
	} {
		_, err := read(t, settings.Dev, directories+"\n"+line)
		require.Len(t, err, 1, line)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
	_, err = read(t, settings.Dev, "ENABLE_LDAP=1\nAUTH_LDAP_BIND_DN=kiosc\nAUTH_LDAP_USER_FILTER=(uid=%s)")
	require.Len(t, err, 4, "what is missing is reported at once: %v", err)
}

const openID = `ENABLE_OIDC=True
SOCIAL_AUTH_OIDC_OIDC_ENDPOINT=https://login.example.org/realms/main
SOCIAL_AUTH_OIDC_KEY=kiosc
SOCIAL_AUTH_OIDC_SECRET= secret with blanks 
SOCIAL_AUTH_OIDC_USERNAME_KEY=preferred_username
KIOSC_OIDC_GROUPS_CLAIM=groups
KIOSC_OIDC_GROUP_ROLES=[{"group": "Mice", "project": "Lab / Mice", "role": "contributor"}]
KIOSC_OIDC_SUPERUSER_GROUP=Chiefs
KIOSC_OIDC_NAME=Institute login
KIOSC_OIDC_SCOPES=profile, email groups`

func TestOpenIDProvider(t *testing.T) {
	v, err := read(t, settings.Dev, openID)
	require.NoError(t, err)
	require.Equal(t, &manager.OpenIDConfig{
		Provider: oidc.Config{
			Issuer:        "https://login.example.org/realms/main",
			ClientID:      "kiosc",
			Secret:        " secret with blanks ",
			UserNameClaim: "preferred_username",
			GroupsClaim:   "groups",
			Scopes:        []string{"profile", "email", "groups"},
			Name:          "Institute login",
		},
		Rules: people.GroupRules{
			Superuser: "Chiefs",
			Roles:     []people.GroupRule{{Group: "Mice", Project: "Lab / Mice", Role: state.Contributor}},
		},
	}, v.Manager.OpenID)

	v, err = read(t, settings.Dev, strings.Join(strings.Split(openID, "\n")[:3], "\n"))
	require.NoError(t, err)
	require.Equal(t, oidc.Config{
		Issuer:        "https://login.example.org/realms/main",
		ClientID:      "kiosc",
		UserNameClaim: "username",
		Name:          oidc.DefaultName,
	}, v.Manager.OpenID.Provider)

	v, err = read(t, settings.Dev, openID+"\nENABLE_OIDC=false\nSOCIAL_AUTH_OIDC_KEY=")
	require.NoError(t, err)
	require.Nil(t, v.Manager.OpenID)

	for line, want := range map[string]string{
		"SOCIAL_AUTH_OIDC_OIDC_ENDPOINT=": "SOCIAL_AUTH_OIDC_OIDC_ENDPOINT is missing",
		"SOCIAL_AUTH_OIDC_KEY=":           "SOCIAL_AUTH_OIDC_KEY is missing",
		"KIOSC_OIDC_GROUPS_CLAIM=":        "need KIOSC_OIDC_GROUPS_CLAIM",
		"KIOSC_OIDC_CA_FILE=/none":        "/none",
	} {
		_, err := read(t, settings.Dev, openID+"\n"+line)
		require.ErrorContains(t, err, want)
	}
}

func TestParseEnvironmentFile(t *testing.T) {
	require.Equal(t, []string{
		"PLAIN=a b", "EMPTY=", "QUOTED= a ' b ", "SINGLE=a \\ \" b", "JSON=[{\"group\": \"x\"}]", "HASH=a#b # c",
		"TWO=ab",
		"CONTINUED=a b", "ESCAPED=a\"b", "DOUBLE=a\\nb\"c$d", "LINES=a\nb", "LAST=x",
	}, settings.ParseEnvironmentFile([]byte(`
# COMMENT=1
; COMMENT=2
no assignment
 PLAIN = a b  
EMPTY=
QUOTED=" a ' b "
SINGLE='a \ " b'
JSON=[{"group": "x"}]
HASH=a#b # c
TWO="a"'b'
CONTINUED=a \
b
ESCAPED=a\"b
DOUBLE="a\nb\"c\$d"
LINES="a
b"
LAST=x`)).Variables)
}

func TestHashes(t *testing.T) {
	hashes := func(environment string) map[string]uint32 {
		v, err := read(t, settings.Dev, environment)
		require.NoError(t, err)
		return v.Hashes()
	}
	byDefault := hashes("KIOSC_NAME=m1\nKIOSC_LISTEN=127.0.0.1:80")
	require.Equal(t, byDefault, hashes("KIOSC_NODE_GRACE=60s\nKIOSC_SYNC_GRACE=3m\nFILESFOLDERS_MAX_UPLOAD_SIZE=10485760\nPROJECTROLES_SITE_MODE=source"),
		"values are compared, not how they are written")
	require.NotContains(t, byDefault, "KIOSC_NAME")
	require.NotContains(t, byDefault, "KIOSC_TLS_CERT")
	require.Equal(t, hashes("KIOSC_TRUSTED_PROXIES=10.0.0.1,10.0.0.2"),
		hashes("KIOSC_TRUSTED_PROXIES=10.0.0.2, 10.0.0.1"))
	for _, given := range []string{"KIOSC_NODE_GRACE=61s", "KIOSC_URL=https://kiosc.test",
		"KIOSC_TASK_SCHEDULE=check=1m", "PROJECTROLES_TARGET_CREATE=0",
		"KIOSC_TIMELINE_DAYS=9", "AUTH_LDAP_BIND_PASSWORD=x", "AUTH_LDAP_BIND_PASSWORD_FILE=" + file(t, "x")} {
		name, _, _ := strings.Cut(strings.Replace(given, "_FILE=", "=", 1), "=")
		now := hashes(given)
		require.NotEqual(t, byDefault[name], now[name], given)
		now[name] = byDefault[name]
		require.Equal(t, byDefault, now, given)
	}
}

// TestWith_HasWhatIsSetForTheSite sets some values for the whole site, of which one has a variable, and some can't be
// used.
func TestWith_HasWhatIsSetForTheSite(t *testing.T) {
	v, err := read(t, settings.Dev,
		"KIOSC_NODE_GRACE=2m\nPROJECTROLES_TARGET_SYNC_INTERVAL=7\nPROJECTROLES_DELEGATE_LIMIT=1", "--session-life",
		"100h")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"KIOSC_NODE_GRACE": "2m", "KIOSC_SESSION_LIFE": "100h",
		"PROJECTROLES_DELEGATE_LIMIT": "1"}, v.Fixed())
	before := v.Manager

	now, mistakes := v.With(map[string]string{
		"KIOSC_NODE_GRACE":                  "10m",
		"KIOSC_SESSION_IDLE":                "1h",
		"KIOSC_TIMELINE_DAYS":               "30",
		"KIOSC_DOCKER_MAX_INACTIVITY":       "a week",
		"PROJECTROLES_TARGET_SYNC_INTERVAL": "9", // which only a start can change
		"KIOSC_UNHEARD_OF":                  "1",
	})
	require.Len(t, mistakes, 1)
	require.Equal(t, "Enter a number between 1 and 3650.", mistakes["KIOSC_DOCKER_MAX_INACTIVITY"].String())
	require.Equal(t, 2*time.Minute, now.Manager.NodeGrace, "the variable goes before")
	require.Equal(t, time.Hour, now.Manager.Site.SessionIdle)
	require.Equal(t, 100*time.Hour, now.Manager.Site.SessionLife, "the flag goes on")
	require.Equal(t, 30*24*time.Hour, now.Manager.Site.KeepTimeline)
	require.Equal(t, 7, now.Manager.Site.MaxInactivityDays)
	require.Equal(t, 7*time.Minute, now.Manager.Site.Upstream.Interval)
	require.Equal(t, before, v.Manager, "the settings of the start stay")

	other, err := read(t, settings.Dev,
		"KIOSC_NODE_GRACE=2m\nPROJECTROLES_TARGET_SYNC_INTERVAL=7\nKIOSC_SESSION_IDLE=60m\nKIOSC_TIMELINE_DAYS=30",
		"--session-life", "100h")
	require.NoError(t, err)
	require.Equal(t, other.Hashes(), now.Hashes(), "managers are compared by what counts")

	now, mistakes = v.With(map[string]string{"KIOSC_SESSION_IDLE": "101h"})
	require.Len(t, mistakes, 1)
	require.Equal(t, "KIOSC_SESSION_IDLE is 101h, which exceeds the maximum session length of "+
		"100h (--session-life).", mistakes["KIOSC_SESSION_IDLE"].String())
	require.Equal(t, people.DefaultSessionIdle, now.Manager.Site.SessionIdle, "what doesn't go together isn't used")
	now, mistakes = now.With(nil)
	require.Empty(t, mistakes)
	require.Equal(t, people.DefaultSessionIdle, now.Manager.Site.SessionIdle, "it is as by default again")
}
