//go:build vm

package vm_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// manualInstallation is the procedure of the latest release's manual.
const manualInstallation = `apt install -y ./kiosc_` + released + `_amd64.deb
install -m 640 -g kiosc fullchain.pem key.pem /etc/kiosc
cat >>/etc/kiosc/manager.env <<END
KIOSC_BOOTSTRAP=true
KIOSC_URL=https://kiosc.example.org
KIOSC_LISTEN=0.0.0.0:443
KIOSC_TLS_CERT=/etc/kiosc/fullchain.pem
KIOSC_TLS_KEY=/etc/kiosc/key.pem
END
systemctl enable --now kiosc-manager
until token=$(kiosc join-token agent 2>/dev/null); do sleep 1; done
printf 'KIOSC_JOIN=m1.example.org:7443\nKIOSC_JOIN_TOKEN=%s\n' "$token" >>/etc/kiosc/agent.env
systemctl enable --now kiosc-agent`

func TestUpgrade(t *testing.T) {
	p := newPayload(t)
	p.addLatestRelease(t)
	g := newGuest(t, "m1", 1, [2]string{testbed.FreeAddr(t), testbed.FreeAddr(t)}, p.dir)
	g.run(t, manualInstallation)
	s := newSite(t, g, p)
	s.importImages(t)
	s.addTargets(t)
	project := s.uuid(t, "kiosc project create Lab --owner admin --egress "+allowed)
	notes := s.startApp(t, project, "Notes", "appender", "--volumes notes:/data")
	sender := s.startSender(t, project)
	s.awaitApp(t, notes)
	_, err := s.request(http.MethodPost, appPath(notes, "append"), "", "before the upgrade")
	require.NoError(t, err)

	const processes = "docker ps --quiet --filter ancestor=kiosc-test/app:1 --filter ancestor=kiosc-test/appender:1 | " +
		"xargs docker inspect --format '{{.State.Pid}}'"
	const settings = "cat /etc/kiosc/*.env"
	processesBefore, settingsBefore := s.run(t, processes), s.run(t, settings)
	s.run(t, manual(t, "install.md", "apt install"))
	// Commands work as soon as apt returns.
	require.Contains(t, s.run(t, "kiosc project ls"), "Lab")
	require.Equal(t, "notify\n\nnotify", s.run(t, "systemctl show --value -p Type kiosc-manager kiosc-agent"))
	s.awaitApp(t, notes)
	lines, err := s.get(appPath(notes, "lines"))
	require.NoError(t, err)
	require.Equal(t, "before the upgrade\n", lines)
	require.Equal(t, processesBefore, s.run(t, processes), "apps keep running")
	require.Equal(t, settingsBefore, s.run(t, settings))

	// The rules of the previous agent are replaced by ones that survive a restart.
	s.run(t, "systemctl restart systemd-networkd nftables")
	s.run(t, "systemctl restart docker")
	s.awaitAllowed(t, sender)
	require.Zero(t, s.forbiddenPackets(t))

	// Setup adds what is asked for, and imposes no policy on a site that is in use.
	s.run(t, "kiosc setup")
	require.Equal(t, settingsBefore, s.run(t, settings))
	s.run(t, "kiosc setup --backups-dir /var/backups/kiosc")
	require.Subset(t, strings.Split(s.run(t, settings), "\n"), strings.Split(settingsBefore, "\n"))
	failed, _ := s.failedChecks(t)
	require.Contains(t, codes(failed), "image-allow-list")
	require.NotContains(t, codes(failed), "backup-schedule")
	require.NotContains(t, codes(failed), "backup-age")
	s.awaitApp(t, notes)
}
