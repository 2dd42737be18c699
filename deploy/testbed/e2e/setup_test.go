//go:build e2e

package e2e_test

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// noNightlyBackup keeps the time of day from adding a backup.
const noNightlyBackup = "KIOSC_TASK_SCHEDULE=backup=off"

// TestSetup turns an installed package into a site, and runs setup again in the ways that an administrator would.
func TestSetup(t *testing.T) {
	t.Parallel()
	const host, site = "d1", "https://kiosc.example.org"
	s := startSystemd(t, host, "")
	require.Contains(t, s.run("dpkg", "--install", s.pack(program(t), "1.0.0")), "kiosc setup")
	setup := func(wantCode int, args ...string) (stdout, stderr string) {
		t.Helper()
		var log strings.Builder
		cmd := s.inside(append([]string{"kiosc", "setup"}, args...)...)
		cmd.Stderr = &log
		out, _ := cmd.Output()
		t.Logf("setup:\n%s%s", out, &log)
		require.Equal(t, wantCode, cmd.ProcessState.ExitCode())
		return string(out), log.String()
	}
	state := func() string {
		return s.run("sh", "-c", "cd /etc/kiosc; ls -A; cat *.env passphrase; ls /var/backups/kiosc; "+
			"systemctl show --property MainPID kiosc-manager kiosc-agent")
	}
	certificate := func(name string) []string {
		dir := filepath.Join(s.dir, "etc", name)
		require.NoError(t, os.Mkdir(dir, 0o700))
		_, _, err := proxy.SelfSigned(dir, name, &url.URL{Host: "kiosc.example.org"}, nil)
		require.NoError(t, err)
		return []string{"--tls-cert", "/etc/kiosc/" + name + "/web.crt", "--tls-key", "/etc/kiosc/" + name + "/web.key"}
	}
	flags := append(certificate("first"), "--url", site, "--store", "/srv/kiosc store")
	s.run("sh", "-c", "(echo KIOSC_SHUTDOWN_DELAY=0s; echo "+noNightlyBackup+") >>/etc/kiosc/manager.env")

	before := state()
	setup(2)
	plan, _ := setup(0, append(flags, "--dry-run")...)
	require.Contains(t, plan, "Set KIOSC_LISTEN=0.0.0.0:443 in /etc/kiosc/manager.env")
	terminal := s.inside("script", "--quiet", "--return", "--command", "kiosc setup", "/dev/null")
	terminal.Stdin = strings.NewReader("no URL\n" + site + "\nself-signed\n\n\n\n\nno\n")
	dialog, err := terminal.CombinedOutput()
	require.Error(t, err)
	require.Regexp(t, `(?s)is invalid.*Set KIOSC_TLS_SELF_SIGNED=true.*Apply these changes.*canceled`, string(dialog))
	require.Equal(t, before, state())

	// The first run fails after the manager has started, and the next one completes it.
	const broken = "/etc/systemd/system/kiosc-agent.service.d/broken.conf"
	s.run("sh", "-c", `mkdir -p "${0%/*}"; printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >$0`, broken)
	_, log := setup(1, flags...)
	require.Contains(t, log, "kiosc-agent is not ready")
	require.Contains(t, log, "Keep a copy of /etc/kiosc/passphrase")
	s.run("rm", broken)
	password, log := setup(0)
	require.Regexp(t, `^\S{12,}\n$`, password)
	require.Contains(t, log, "Kiosc is running at "+site)
	require.Equal(t, "640 root:kiosc\n640 root:kiosc\n600 root:root\n700 kiosc:kiosc", s.run("stat", "-c", "%a %U:%G",
		"/etc/kiosc/tls.key", "/etc/kiosc/passphrase", "/etc/kiosc/manager.env", "/var/backups/kiosc"))
	require.NotRegexp(t, `(?m)^KIOSC_(BOOTSTRAP|JOIN_TOKEN)|unfinished`, state())
	s.run("sh", "-c", "kiosc backup verify /var/backups/kiosc/* --passphrase-file /etc/kiosc/passphrase")
	require.Contains(t, s.run("kiosc", "store", "status"), "/srv/kiosc store")
	require.Contains(t, s.run("kiosc", "settings", "network"), "conda.anaconda.org:443")
	require.Contains(t, s.run("kiosc", "image-allow-list", "ls"), "rocker/shiny")
	require.Contains(t, s.run("kiosc", "quota", "ls"), "default 2")
	require.Equal(t, "enabled\nenabled", s.run("systemctl", "is-enabled", "kiosc-manager", "kiosc-agent"))

	// Later runs keep what the administrator has changed.
	s.run("kiosc", "settings", "network", "--egress", "open")
	s.run("sed", "-i", "s|^KIOSC_STORE=.*|KIOSC_STORE = '/srv/kiosc store'|", "/etc/kiosc/manager.env")
	before = state()
	for _, args := range [][]string{flags, nil, {"--memory-default", "2g", "--allowed-images", "python"}} {
		password, log = setup(0, args...)
		require.Empty(t, password)
		require.Contains(t, log, "Nothing to change.")
	}
	_, log = setup(2, "--store", "/srv/other")
	require.Contains(t, log, "/etc/kiosc/manager.env sets KIOSC_STORE")
	require.Regexp(t, `egress +open`, s.run("kiosc", "settings", "network"))
	require.Equal(t, before, state())

	process := s.property("kiosc-manager", "MainPID")
	setup(0, certificate("renewed")...)
	s.run("cmp", "/etc/kiosc/renewed/web.crt", "/etc/kiosc/tls.crt")
	require.Equal(t, process, s.property("kiosc-manager", "MainPID"))

	// The machine joins again as a new Docker host, first with a revoked token.
	s.run("sh", "-c", "systemctl disable --now kiosc-agent && rm -r /var/lib/kiosc-agent && : >/etc/kiosc/agent.env")
	join := []string{"--join", s.IP(host) + ":7443", "--name", "host-2", "--token"}
	revoked := s.run("kiosc", "join-token", "agent")
	token := s.run("kiosc", "join-token", "agent", "--rotate")
	setup(1, append(join, revoked)...)
	setup(0, append(join, token)...)
	s.wait("the manager counts the new host as ready", func() bool {
		return regexp.MustCompile(`host-2 .*ready`).MatchString(s.run("kiosc", "node", "ls"))
	})
	require.NotContains(t, s.run("cat", "/etc/kiosc/agent.env"), "TOKEN")

	// A lost data directory never becomes an empty site.
	s.run("sh", "-c", "systemctl stop kiosc-manager && mv /var/lib/kiosc /var/lib/kiosc.away")
	_, log = setup(2, flags...)
	require.Contains(t, log, "restore a backup")
}
