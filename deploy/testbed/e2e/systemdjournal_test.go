//go:build e2e

package e2e_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// falseAlarms are warnings that a healthy site must never log. Others are legitimate here: timeouts on an
// overloaded machine, and work or handshakes that another node's restart interrupts.
var falseAlarms = regexp.MustCompile(`no password yet|raft: |Docker host is ready|cannot notify systemd|` +
	`backup directory|cluster port|level=(INFO|DEBUG)`)

// TestSystemdChecksAccessAndLogsPriorities follows the advice of "config check" until a site runs, and reads its
// warnings from a real journal.
func TestSystemdChecksAccessAndLogsPriorities(t *testing.T) {
	t.Parallel()
	const host, manager, agent = "d1", "kiosc-manager", "kiosc-agent"
	s := startSystemd(t, host, program(t))
	sh := func(script string) string { t.Helper(); return s.run("sh", "-ec", script) }
	dropIn := func(name, line string) {
		sh(`d=/etc/systemd/system/kiosc-manager.service.d; mkdir -p $d; printf '[Service]\n%s\n' '` + line +
			`' >$d/` + name + `.conf; systemctl daemon-reload`)
	}
	check := func(code int) string {
		t.Helper()
		cmd := s.inside("kiosc", "config", "check", "manager", "--env-file", "/etc/kiosc/manager.env")
		out, _ := cmd.CombinedOutput()
		t.Logf("config check:\n%s", out)
		require.Equal(t, code, cmd.ProcessState.ExitCode())
		return string(out)
	}
	warnings := func() string {
		s.run("journalctl", "--sync")
		return s.run("journalctl", "--quiet", "--output=cat", "--priority=warning", "--identifier=kiosc")
	}
	sh(`rm -r /etc/systemd/system/service.d; systemctl daemon-reload; systemctl start systemd-journald
		chmod 755 /etc/kiosc; umask 077; echo a-long-enough-passphrase >/etc/kiosc/passphrase
		mkdir /srv/store; echo secret-words >/root/password`)
	ip := s.IP(host)
	configured := []string{"KIOSC_BOOTSTRAP=true", "KIOSC_LISTEN=" + ip + ":80", "KIOSC_CLUSTER_LISTEN=0.0.0.0:7443",
		"KIOSC_ADVERTISE=" + ip + ":7443", "KIOSC_SHUTDOWN_DELAY=0s", "KIOSC_DOCKER_ACTION_MIN_DELAY=0",
		"KIOSC_BACKUPS_PASSPHRASE_FILE=/etc/kiosc/passphrase", "KIOSC_BACKUPS_DIR=/srv/backups",
		"KIOSC_STORE=/srv/store", noNightlyBackup}

	s.configure("manager", append(configured, "KIOSC_ADMIN_PASSWORD_FILE=/root/password",
		"KIOSC_BROWSER=/etc/kiosc/passphrase")...)
	out := check(2)
	require.Contains(t, out, `KIOSC_ADMIN_PASSWORD_FILE is "/root/password": the sandbox of kiosc-manager hides`)
	require.Contains(t, out, "chmod g+rx /etc/kiosc/passphrase")
	s.configure("manager", configured...)
	out = check(2)
	require.Contains(t, out, "ReadWritePaths=/srv/backups")
	require.Contains(t, out, "ReadWritePaths=/srv/store")
	dropIn("paths", "ReadWritePaths=/srv/backups /srv/store")
	require.Contains(t, check(2), "/srv/backups in its ReadWritePaths= does not exist")
	for _, fix := range regexp.MustCompile(`Run: (.*)`).FindAllStringSubmatch(out, -1) {
		sh(fix[1])
	}
	require.Contains(t, check(0), "Checked file access as the user kiosc")

	s.run("systemctl", "start", manager)
	c := &testbed.Client{TB: t, Addr: ip + ":80", Token: s.run("kiosc", "token", "create", "--user", "admin")}
	s.configure("agent", "KIOSC_JOIN=localhost:7443", "KIOSC_JOIN_TOKEN="+s.run("kiosc", "join-token", "agent"))
	s.run("kiosc", "config", "check", "agent", "--env-file", "/etc/kiosc/agent.env")
	s.run("systemctl", "start", agent)
	process := s.property(manager, "MainPID")
	check(0)
	require.Equal(t, process, s.property(manager, "MainPID"))
	require.NotEmpty(t, s.run("find", "/run/kiosc", "-type", "s"), "the handoff socket")
	require.NotContains(t, s.run("ls", "/run/systemd/system"), "kiosc")

	s.wait("the manager serves", c.Ready)
	id := c.Create("app", map[string]any{"volumes": map[string]string{"data": "/data"}})
	c.Act("start", id)
	c.WaitState(moment, id, "running")
	s.wait("the app answers", func() bool {
		status, _, err := c.Try(5*time.Second, http.MethodGet, "/containers/proxy/"+id+"/", nil)
		return err == nil && status == http.StatusOK
	})
	s.run("bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/7443; echo scan >&3")
	s.run("kiosc", "volume", "snapshot", c.Project(), "data")
	s.run("kiosc", "task", "run", "backup")
	require.NotRegexp(t, `rejected an agent.*(closed|disconnected)`, warnings(), "it knows two addresses")
	for _, units := range [][]string{{manager}, {agent}, {manager, agent}} {
		s.run(append([]string{"systemctl", "restart"}, units...)...)
		s.wait("the agent is connected", func() bool {
			return s.inside("kiosc", "health", "agent", "--ready").Run() == nil
		})
	}
	c.Act("stop", id)
	s.run("systemctl", "stop", manager, agent)
	t.Logf("warnings:\n%s", warnings())
	require.NotRegexp(t, falseAlarms, warnings())
	require.Contains(t, s.run("journalctl", "--priority=info..info", "--unit", manager), "no password yet")
	said, _ := s.inside("kiosc", "node", "ls").CombinedOutput()
	require.Regexp(t, `/var/lib/kiosc .*journalctl -u kiosc-manager`, string(said))

	// Real problems are warnings and errors, also with the unit of an earlier release.
	dropIn("paths", "Type=exec")
	s.run("systemctl", "start", manager)
	s.wait("both directories are reported", func() bool {
		logged := warnings()
		return strings.Contains(logged, "ReadWritePaths=/srv/backups") &&
			strings.Contains(logged, "ReadWritePaths=/srv/store")
	})
	s.run("systemctl", "stop", manager)
	s.configure("manager", "KIOSC_NODE_GRACE=1s", "KIOSC_LOG_FORMAT=xml")
	_ = s.inside("systemctl", "start", manager).Run()
	s.wait("each line of the error has its priority", func() bool {
		return strings.Contains(s.run("journalctl", "--priority=err", "--identifier=kiosc"), "KIOSC_NODE_GRACE is")
	})
}
