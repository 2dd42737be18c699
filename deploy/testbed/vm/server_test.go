//go:build vm

package vm_test

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// machineState describes Kiosc's files in /etc, and its processes.
const machineState = `find /etc/kiosc /etc/systemd/system -type f -printf '%p %u:%g %m %T@\n' | sort
systemctl show --property MainPID kiosc-manager kiosc-agent`

// TestServer follows one server from the installation on. Each subtest leaves the site healthy for the next one.
func TestServer(t *testing.T) {
	p := newPayload(t)
	lan := [2]string{testbed.FreeAddr(t), testbed.FreeAddr(t)}
	g := newGuest(t, "m1", 1, lan, p.dir)
	t.Log(g.run(t, `uname -r; dpkg-query --show systemd docker.io restic ufw nftables`))
	g.run(t, manual(t, "install.md", "apt install"))

	setup := manual(t, "install.md", "kiosc setup --url")
	installed := g.run(t, machineState)
	require.Contains(t, g.try(setup+" --dry-run").String(), "KIOSC_URL")
	require.Equal(t, installed, g.run(t, machineState), "a dry run changes nothing")
	password := g.run(t, setup)
	require.Len(t, strings.Fields(password), 1)
	s := newSite(t, g, p)

	t.Run("Doctor", s.testDoctor)
	t.Run("SetupAgain", func(t *testing.T) { s.testSetupAgain(t, setup) })
	t.Run("ConfigCheck", s.testConfigCheck)

	s.importImages(t)
	s.run(t, "kiosc settings set KIOSC_DOCKER_ACTION_MIN_DELAY=0")
	s.run(t, "kiosc setup --allowed-images 'kiosc-test/*'")
	project := s.uuid(t, "kiosc project create Lab --owner admin")
	notes := s.startApp(t, project, "Notes", "appender", "--volumes notes:/data")
	s.awaitApp(t, notes)
	_, err := s.request(http.MethodPost, appPath(notes, "append"), "", "first")
	require.NoError(t, err)

	t.Run("QuietJournal", func(t *testing.T) { s.testQuietJournal(t, notes) })
	t.Run("Reboot", func(t *testing.T) { s.testReboot(t, notes) })
	t.Run("FailedStart", s.testFailedStart)
	t.Run("WrongPort", func(t *testing.T) { s.testWrongPort(t, project) })
	t.Run("OutOfMemory", func(t *testing.T) { s.testOutOfMemory(t, project) })
	t.Run("Egress", s.testEgress)
	t.Run("PowerCut", func(t *testing.T) { s.testPowerCut(t, project, notes) })
	t.Run("Join", func(t *testing.T) {
		s.testJoin(t, newGuest(t, "host-2", 2, [2]string{lan[1], lan[0]}, p.dir), setup)
	})
}

func (s *site) testDoctor(t *testing.T) {
	failed, code := s.failedChecks(t)
	require.ElementsMatch(t, oneMachine, codes(failed), "%+v", failed)
	require.Equal(t, 4, code)
	for _, c := range oneMachine {
		s.run(t, "kiosc doctor accept "+c+" --reason 'A test site'")
	}
	s.run(t, "kiosc doctor")
	s.run(t, "kiosc backup verify /var/backups/kiosc/*.backup --passphrase-file /etc/kiosc/passphrase")
}

func (s *site) testSetupAgain(t *testing.T, setup string) {
	before := s.run(t, machineState)
	require.Empty(t, s.run(t, setup), "no new password")
	r := s.try(strings.Replace(setup, "https://"+siteName, "https://"+siteName+":8443", 1))
	require.NotZero(t, r.code)
	require.Contains(t, r.stderr, "KIOSC_URL")
	require.Equal(t, before, s.run(t, machineState))
}

// Root can do all of this, but the service cannot.
func (s *site) testConfigCheck(t *testing.T) {
	const check = "kiosc config check manager --env-file /etc/kiosc/"
	s.run(t, check+"manager.env")
	s.run(t, "install -m 600 key.pem /etc/kiosc/private.pem; install -d -o kiosc /srv/backups")
	for setting, remedy := range map[string]string{
		"KIOSC_TLS_KEY=/etc/kiosc/private.pem": "chgrp kiosc",
		"KIOSC_BACKUPS_DIR=/srv/backups":       "ReadWritePaths=/srv/backups",
	} {
		r := s.try("echo " + setting + " | cat /etc/kiosc/manager.env - >/etc/kiosc/next.env; " + check + "next.env")
		require.Equal(t, 2, r.code, r.String())
		require.Contains(t, r.stderr, remedy)
	}
}

func (s *site) testQuietJournal(t *testing.T, notes string) {
	s.run(t, "kiosc volume snapshot Lab notes")
	// A command works as soon as systemctl returns.
	s.run(t, "systemctl restart kiosc-manager; kiosc user ls")
	s.run(t, "systemctl restart kiosc-agent; kiosc health agent --ready")
	s.awaitApp(t, notes)
	require.Empty(t, s.warnings(t, ""))
}

func (s *site) testFailedStart(t *testing.T) {
	cursor := s.journalCursor(t)
	s.run(t, "echo KIOSC_LABEL=invalid >>/etc/kiosc/agent.env")
	require.NotZero(t, s.try("systemctl restart kiosc-agent").code)
	s.run(t, "sed -i '$d' /etc/kiosc/agent.env; systemctl start kiosc-agent; journalctl --sync")
	require.Contains(t, s.warnings(t, cursor), "KIOSC_LABEL")
}

func (s *site) testJoin(t *testing.T, host *guest, setup string) {
	host.run(t, manual(t, "install.md", "apt install"))
	host.run(t, "ufw allow 22/tcp; ufw allow 7443/tcp; ufw --force enable")
	s.setClock(t)
	host.setClock(t)
	token := s.run(t, manual(t, "install.md", "kiosc join-token agent"))
	join := regexp.MustCompile(`kioscjoin\S+`).ReplaceAllString(manual(t, "install.md", "kiosc setup --join"), token)
	host.run(t, join)
	require.NotContains(t, host.run(t, "cat /etc/kiosc/agent.env"), token)

	host.run(t, `docker import -c 'ENTRYPOINT ["/app"]' app.tar kiosc-test/app:1`)
	s.awaitApp(t, s.startApp(t, "Lab", "Remote", "app", "--constraints 'node.name == host-2'"))
	require.Empty(t, host.warnings(t, ""), "setup has opened the apps' ports in ufw")

	s.setClock(t)
	host.setClock(t)
	host.run(t, "date --set '+3 minutes'")
	eventually(t, func() error {
		failed, _ := s.failedChecks(t)
		if !slices.ContainsFunc(failed, func(c check) bool { return c.Code == "clock" && c.Status == "failed" }) {
			return errors.New("doctor does not report the host's clock")
		}
		return nil
	})

	s.setClock(t)
	host.setClock(t)
	host.run(t, "umask 077; echo '"+s.run(t, "cat /etc/kiosc/passphrase")+"' >passphrase")
	host.run(t, setup+" --passphrase-file passphrase --backups-dir /var/backups/kiosc --join m1.example.org:7443 "+
		"--token "+s.run(t, "kiosc join-token manager"))
	require.Contains(t, host.run(t, "kiosc project ls"), "Lab")
	failed, _ := s.failedChecks(t)
	require.NotContains(t, codes(failed), "settings-differ")
}
