//go:build linux

package setup

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/install"
	"kiosc/manager/service/apps"
)

// testMachine has its files in a temporary directory, and canned command output.
type testMachine struct {
	*Machine
	t      *testing.T
	dir    string
	output map[string]string
}

func newMachine(t *testing.T) *testMachine {
	dir := t.TempDir()
	m := &testMachine{t: t, dir: dir, output: map[string]string{"iptables --version": "v1.8.9 (nf_tables)"}}
	m.Machine = &Machine{
		etc: dir + "/etc", units: dir + "/units", modules: dir + "/modules", backups: dir + "/backups",
		hidden: []string{dir + "/home"}, uid: os.Getuid(), gid: os.Getgid(),
		checkDocker: func(context.Context, string) error { return nil },
		run: func(_ context.Context, name string, args ...string) (string, error) {
			if out, ok := m.output[name+" "+strings.Join(args, " ")]; ok {
				return out, nil
			}
			return "", errors.New("not found")
		},
	}
	m.write("etc/manager.env", "KIOSC_DATA_DIR="+dir+"/data\nKIOSC_CLUSTER_LISTEN=127.0.0.1:0\n"+
		"KIOSC_APP_LISTEN=127.0.0.1:0\n")
	m.write("etc/agent.env", "KIOSC_DATA_DIR="+dir+"/agent\n")
	return m
}

func (m *testMachine) write(name, text string) string {
	path := filepath.Join(m.dir, name)
	require.NoError(m.t, writeFile(path, []byte(text), 0o600, -1, -1))
	return path
}

func (m *testMachine) read(name string) string {
	raw, err := os.ReadFile(filepath.Join(m.dir, name))
	require.NoError(m.t, err)
	return string(raw)
}

func (m *testMachine) setUnit(property, value string) {
	m.output["systemctl show --value --property "+property+" kiosc-manager"] = value
}

// hasSite gives the machine a running manager.
func (m *testMachine) hasSite() {
	m.write("data/node/identity", "")
	m.setUnit("UnitFileState", "enabled")
	m.setUnit("ActiveState", "active")
}

// certificate writes one that is valid for two days from the given time.
func (m *testMachine) certificate(name, host string, from time.Duration) map[string]string {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(m.t, err)
	template := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now().Add(from),
		NotAfter: time.Now().Add(from + 48*time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(m.t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(m.t, err)
	encode := func(kind string, raw []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: raw}))
	}
	return map[string]string{
		"KIOSC_TLS_CERT": m.write(name+".crt", encode("CERTIFICATE", cert)),
		"KIOSC_TLS_KEY":  m.write(name+".key", encode("PRIVATE KEY", secret)),
	}
}

func (m *testMachine) site() Options {
	s := m.certificate("home/first", "kiosc.example.org", -2*time.Hour)
	s["KIOSC_URL"], s["KIOSC_LISTEN"] = "https://kiosc.example.org", "127.0.0.1:0"
	return Options{Settings: s}
}

func (m *testMachine) plan(o Options) (*Plan, string) {
	m.t.Helper()
	p, err := m.Plan(m.t.Context(), o)
	require.NoError(m.t, err)
	return p, strings.Join(p.Changes(), "\n")
}

func (m *testMachine) refuses(o Options, text string) {
	m.t.Helper()
	_, err := m.Plan(m.t.Context(), o)
	require.ErrorContains(m.t, err, text)
}

// prepare does what Apply does before it starts a service.
func (m *testMachine) prepare(o Options) *Plan {
	p, _ := m.plan(o)
	require.NoError(m.t, p.saveProgress())
	require.NoError(m.t, runSteps(m.t.Context(), slices.DeleteFunc(p.steps, func(s step) bool {
		return strings.HasPrefix(s.text, "Run modprobe")
	})))
	for _, n := range p.nodes() {
		require.NoError(m.t, n.env.save())
	}
	return p
}

func (m *testMachine) finish(o Options) {
	m.prepare(o)
	m.hasSite()
	require.NoError(m.t, os.Remove(m.progressFile()))
}

func TestPlan_NewSite(t *testing.T) {
	m := newMachine(t)
	m.output["ufw status"], m.output["iptables --version"] = "Status: active", "v1.8.9 (legacy)"
	o := m.site()
	o.Environment = []string{"EMAIL_URL=smtp://kiosc:hunter2@mail.example.org", "EMAIL_SENDER=kiosc@example.org",
		"AWS_ACCESS_KEY_ID=unrelated"}
	_, changes := m.plan(o)
	for _, want := range []string{"Set EMAIL_URL=(secret)", "KIOSC_BOOTSTRAP=true", "Start kiosc-agent", "legacy.conf",
		"ufw allow from 10.171.0.0/16 to any port 8053", "memory 2g", "conda.anaconda.org:443", "Take a backup",
		"PASSPHRASE_FILE=" + m.etc} {
		require.Contains(t, changes, want)
	}
	require.NotRegexp(t, "hunter2|AWS", changes)
	require.NoFileExists(t, m.progressFile())
	require.NoDirExists(t, m.backups)

	delete(m.output, "ufw status")
	m.prepare(o)
	for name, mode := range map[string]os.FileMode{"etc/tls.key": 0o640, "etc/passphrase": 0o640, "backups": 0o700,
		"etc/manager.env": 0o600} {
		requireMode(t, filepath.Join(m.dir, name), mode)
	}
	require.Contains(t, m.read("units/kiosc-manager.service.d/setup.conf"), `ReadWritePaths="-`+m.backups+`"`)
}

func TestPlan_RejectsMistakes(t *testing.T) {
	m := newMachine(t)
	m.refuses(Options{}, "needs --url")
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	m.write("old/kiosc-store.json", "{}")
	require.NoError(t, os.Symlink(m.dir+"/home", m.dir+"/link"))
	for want, change := range map[string]map[string]string{
		"does not cover kiosc.example.org": m.certificate("other", "other.example.org", -time.Hour),
		"valid only from":                  m.certificate("expired", "kiosc.example.org", -100*time.Hour),
		"does not match":                   {"KIOSC_TLS_KEY": m.dir + "/other.key"},
		"does not cover any-app":           {"KIOSC_APP_DOMAIN": "apps.example.org"},
		"needs a certificate":              {"KIOSC_TLS_CERT": "", "KIOSC_TLS_KEY": ""},
		"address already in use":           {"KIOSC_LISTEN": busy.Addr().String()},
		"for small files":                  {"KIOSC_LISTEN": "0.0.0.0:8080"},
		"sandbox does not allow":           {"KIOSC_BACKUPS_DIR": m.dir + "/link/backups"},
		"absolute path":                    {"KIOSC_BACKUPS_DIR": "backups"},
		"parent directory":                 {"KIOSC_STORE": m.dir + "/unmounted/store"},
		"store of another site":            {"KIOSC_STORE": m.dir + "/old"},
		"AWS_ACCESS_KEY_ID":                {"KIOSC_STORE": "s3://bucket/store"},
		"at least 12":                      {passphraseFile: m.write("short", "short")},
		"both --join and --token":          {"KIOSC_JOIN": "m1.example.org:7443"},
	} {
		o := m.site()
		maps.Copy(o.Settings, change)
		m.refuses(o, want)
	}
	for want, policies := range map[string]Policies{"--memory-default": {Memory: "lots"},
		"--egress": {Egress: "none,example.org"}, "--allowed-images": {Images: []string{"no image"}}} {
		m.refuses(Options{Settings: m.site().Settings, Policies: policies}, want)
	}
	m.checkDocker = func(context.Context, string) error { return errors.New("no Docker") }
	m.refuses(m.site(), "--no-agent")
	m.plan(Options{Settings: m.site().Settings, NoAgent: true})

	m.setUnit("ActiveState", "active")
	m.refuses(m.site(), "settings elsewhere")
	m.setUnit("UnitFileState", "enabled")
	m.refuses(m.site(), "restore a backup")
}

func TestPlan_FollowsNoLinksOfOtherUsers(t *testing.T) {
	m := newMachine(t)
	o, other := m.site(), m.dir+"/other"
	require.NoError(t, os.Mkdir(other, 0o755))
	require.NoError(t, os.Chmod(other, 0o755))
	p, _ := m.plan(o)
	require.NoError(t, os.Symlink(other, m.backups))
	if os.Getuid() == 0 {
		require.NoError(t, os.Lchown(m.backups, 65534, -1))
	}
	require.ErrorContains(t, runSteps(t.Context(), p.steps), "now leads to")
	requireMode(t, other, 0o755)
	m.refuses(o, "does not belong to root")
}

func TestPlan_ContinuesAnUnfinishedRun(t *testing.T) {
	m := newMachine(t)
	o := m.site()
	o.Policies.Memory = "1g"
	p, first := m.plan(o)
	require.NoError(t, p.saveProgress())
	_, changes := m.plan(o)
	require.Equal(t, first, changes, "nothing else was written")

	m.prepare(o)
	m.hasSite()
	_, changes = m.plan(Options{})
	for _, want := range []string{"memory 1g", "Start kiosc-agent", "Take a backup", "Generate the password"} {
		require.Contains(t, changes, want)
	}
	require.NotContains(t, changes, "passphrase")

	moved := Options{Settings: map[string]string{"KIOSC_BACKUPS_DIR": m.dir + "/other"}}
	m.prepare(moved)
	require.Equal(t, 1, strings.Count(m.read("etc/manager.env"), "KIOSC_BACKUPS_DIR="), "its own value is corrected")
	m.write("etc/manager.env", strings.Replace(m.read("etc/manager.env"), "/other", "/edited", 1))
	m.refuses(moved, "manager.env sets KIOSC_BACKUPS_DIR")
}

func TestPlan_ExistingSite(t *testing.T) {
	m := newMachine(t)
	o := m.site()
	m.finish(o)
	for _, again := range []Options{o, {}} {
		_, changes := m.plan(again)
		require.Empty(t, changes)
	}
	m.refuses(Options{Settings: map[string]string{"KIOSC_URL": "https://new.example.org"}}, "sets KIOSC_URL")
	m.refuses(Options{Settings: map[string]string{passphraseFile: m.write("new", "another passphrase")}},
		"does not overwrite")

	renewed := Options{Settings: m.certificate("renewed", "kiosc.example.org", -time.Hour)}
	_, changes := m.plan(renewed)
	require.Regexp(t, `^Copy .*tls.crt.*\nCopy .*tls.key.*$`, changes)
	m.finish(renewed)
	m.refuses(o, "does not overwrite")
}

func TestPlan_SiteInstalledByHandGetsNoDefaults(t *testing.T) {
	m := newMachine(t)
	m.hasSite()
	_, changes := m.plan(Options{})
	require.Empty(t, changes)
	_, changes = m.plan(Options{Settings: map[string]string{"KIOSC_BACKUPS_DIR": m.backups}})
	require.Contains(t, changes, "Restart kiosc-manager\nTake a backup")
	require.NotRegexp(t, "egress|images|limits|password|agent", changes)
}

func TestPlan_JoinTakesTheRoleFromTheToken(t *testing.T) {
	m := newMachine(t)
	join := func(role pki.Role, o Options) Options {
		o.Settings["KIOSC_JOIN"] = "m1.example.org:7443"
		o.Environment = []string{"KIOSC_JOIN_TOKEN=" + pki.JoinToken{Role: role,
			Secret: strings.Repeat("a", 32)}.String()}
		return o
	}
	_, changes := m.plan(join(pki.RoleAgent, Options{Settings: map[string]string{}}))
	require.Contains(t, changes, "KIOSC_JOIN_TOKEN=(secret)")
	require.NotRegexp(t, "kiosc-manager|kioscjoin", changes)
	m.refuses(join(pki.RoleAgent, m.site()), "takes only")

	o := join(pki.RoleManager, m.site())
	p, changes := m.plan(o)
	require.Contains(t, changes, "Start kiosc-manager")
	require.Contains(t, strings.Join(p.Notes, " "), "does not share the site's content store")
	require.NotRegexp(t, "kiosc-agent|BOOTSTRAP|passphrase|password|egress", changes)
	o.Settings["KIOSC_BACKUPS_DIR"] = m.backups
	m.refuses(o, "same backup passphrase")
}

func TestDefaultListen(t *testing.T) {
	for lines, want := range map[string]string{
		"KIOSC_URL=https://a.example.org KIOSC_TLS_CERT=c":                 "0.0.0.0:443",
		"KIOSC_URL=https://a.example.org:8443 KIOSC_TLS_SELF_SIGNED=true":  "0.0.0.0:8443",
		"KIOSC_URL=https://a.example.org KIOSC_TRUSTED_PROXIES=127.0.0.1":  "",
		"KIOSC_URL=http://localhost:8080":                                  "127.0.0.1:8080",
		"KIOSC_URL=http://a.example.org":                                   "error",
		"KIOSC_URL=https://a.example.org KIOSC_TRUSTED_PROXIES=192.0.2.17": "error",
	} {
		values := variables(strings.Fields(lines))
		got, err := defaultListen(func(name string) string { return values[name] })
		if err != nil {
			got = "error"
		}
		require.Equal(t, want, got, lines)
	}
}

func TestDefaults_KeepTheBuiltInTemplatesUsable(t *testing.T) {
	policy, err := egress.Parse(Defaults().Egress)
	require.NoError(t, err)
	require.Empty(t, (&install.Settings{Conda: "auto"}).CannotBuild(environment.Python, policy))
	images := []string{spec.DemoImage, environment.BaseRepository + ":" + environment.BaseTag}
	for _, b := range apps.BuiltIns() {
		if b.Spec.Image() != spec.StaticImage {
			images = append(images, b.Spec.Image())
		}
		if _, rest, downloads := strings.Cut(b.Spec.Command, " https://"); downloads {
			require.Contains(t, policy.Allow, strings.Split(rest, "/")[0]+":443", b.Spec.Title)
		}
	}
	for _, image := range images {
		require.True(t, slices.ContainsFunc(Defaults().Images, func(pattern string) bool {
			return state.MatchImage(pattern, image)
		}), image)
	}
}
