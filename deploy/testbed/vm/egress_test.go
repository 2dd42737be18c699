//go:build vm

package vm_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	allowed = "192.0.2.7:80"
	// forbidden are another address, and another port of the allowed address.
	forbidden = "192.0.2.8:9,192.0.2.7:9"
)

// addTargets creates servers outside the guest's own network namespace, whose firewall counts forbidden packets. They
// have no route to the apps, so a connection needs Docker's masquerading.
func (g *guest) addTargets(t *testing.T) {
	t.Helper()
	g.run(t, `ip -batch - <<END
netns add outside
link add outside0 type veth peer name eth0 netns outside
address add 192.0.2.1/24 dev outside0
link set outside0 up
END
ip -netns outside -batch - <<END
address add 192.0.2.7/24 dev eth0
address add 192.0.2.8/24 dev eth0
link set eth0 up
END
ip netns exec outside nft 'add table ip t; add chain ip t c { type filter hook prerouting priority 0; };
    add rule ip t c udp dport 9 counter drop'
ip netns exec outside busybox httpd -p 80 -h /usr/share/doc >/dev/null 2>&1`)
}

var packets = regexp.MustCompile(`packets (\d+)`)

func (g *guest) forbiddenPackets(t *testing.T) int {
	t.Helper()
	n, err := strconv.Atoi(packets.FindStringSubmatch(g.run(t, "ip netns exec outside nft list table ip t"))[1])
	require.NoError(t, err)
	return n
}

// startSender starts an app that sends forbidden packets as long as it runs.
func (s *site) startSender(t *testing.T, project string) string {
	t.Helper()
	app := s.startApp(t, project, "Sender", "app", "--env SEND="+forbidden)
	s.awaitAllowed(t, app)
	return app
}

func (s *site) awaitAllowed(t *testing.T, app string) {
	t.Helper()
	s.awaitApp(t, app)
	eventually(t, func() error {
		_, err := s.get(appPath(app, "connect?to="+allowed))
		return err
	})
}

// awaitFirewallProblem returns the text of the failed check host-firewall, once it contains a command.
func (g *guest) awaitFirewallProblem(t *testing.T, command string) (problem string) {
	t.Helper()
	eventually(t, func() error {
		failed, _ := g.failedChecks(t)
		for _, c := range failed {
			if problem = c.Message + " " + c.Remedy; c.Code == "host-firewall" && strings.Contains(problem, command) {
				return nil
			}
		}
		return fmt.Errorf("no check names %q: %+v", command, failed)
	})
	return problem
}

var ufwCommand = regexp.MustCompile(`ufw allow from \S+ to any port \d+( proto \w+)?`)

func (s *site) testEgress(t *testing.T) {
	s.addTargets(t)
	project := s.uuid(t, "kiosc project create Restricted --owner admin --egress "+allowed)
	sender := s.startSender(t, project)
	reconfigure := func(command string) {
		t.Helper()
		s.run(t, command)
		require.Zero(t, s.forbiddenPackets(t), "after %s", command)
	}

	reconfigure("systemctl restart systemd-networkd")
	s.awaitAllowed(t, sender)
	for range 3 {
		reconfigure("systemctl restart systemd-networkd nftables")
	}
	// Debian's nftables.conf has flushed Docker's rules too.
	s.awaitFirewallProblem(t, "systemctl restart docker")
	fresh := s.startApp(t, s.uuid(t, "kiosc project create Fresh --owner admin"), "App", "app", "--max-retries 0")
	eventually(t, func() error {
		if app, err := s.app(fresh); !strings.Contains(text(app.Reason), "systemctl restart docker") {
			return fmt.Errorf("a start that needs a new network is %q (%s): %v", app.State, text(app.Reason), err)
		}
		return nil
	})
	s.run(t, "kiosc app rm "+fresh)
	reconfigure("systemctl restart docker")
	s.awaitAllowed(t, sender)
	s.awaitHealthy(t)

	reconfigure("for port in 22 443 1443 7443; do ufw allow $port/tcp; done; ufw --force enable")
	commands := ufwCommand.FindAllString(s.awaitFirewallProblem(t, "ufw allow"), -1)
	reconfigure(strings.Join(commands, "\n"))
	s.awaitHealthy(t)

	reconfigure("systemctl restart systemd-networkd nftables; systemctl restart ufw docker")
	s.awaitAllowed(t, sender)
	s.awaitHealthy(t)
	require.Zero(t, s.forbiddenPackets(t))

	// Without the policy, the counter does see the packets.
	s.run(t, "kiosc project update Restricted --egress open")
	eventually(t, func() error {
		if s.forbiddenPackets(t) == 0 {
			return fmt.Errorf("no packet has reached %s", forbidden)
		}
		return nil
	})
	s.run(t, "kiosc app stop "+sender+" --wait")
}
