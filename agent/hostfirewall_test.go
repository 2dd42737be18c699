package agent

import (
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

func TestHostFirewall_IsRepairedAndDiagnosedWithoutPolling(t *testing.T) {
	t.Parallel()
	if !onOwnHost(t) {
		return
	}
	shell := func(script string) string {
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	shell("iptables -A INPUT -p udp --dport 8053 -j DROP")
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("", m.addr)
	node := cfg.Credentials.Identity().NodeID
	cfg.Firewall = firewall.New(node)
	a := New(cfg)
	a.firewall.every = time.Hour
	w.run(a)
	s := m.session()
	o := s.lead(1)
	o.inventory()
	warned := func(text string) bool {
		return strings.Contains(strings.Join(msg.Strings(o.lease(1, time.Hour).Warnings), "\n"), text)
	}
	remedy := "iptables -I INPUT -s " + cfg.Engine.SubnetPool().String() + " -p udp --dport 8053 -j ACCEPT"
	eventually(t, "the warning before the first app", func() bool { return warned(remedy) })
	require.False(t, warned("restart docker"))

	project := "p-" + randomHex(4)
	o.send(&wire.Egress{Project: project, Policy: egress.Policy{Restricted: true}})
	o.fetcher(s, project)
	open := o.fetcher(s, project+"-open")
	shell(remedy)
	eventually(t, "the warning to clear", func() bool { return !warned("8053") })

	saved := t.TempDir() + "/rules"
	shell("(iptables-save -t nat; iptables-save -t filter) >" + saved + "; nft flush ruleset")
	gateway := gatewayOf(t, project+"-open")
	areDenied(t, denial{open, net.JoinHostPort(gateway, listen(t, gateway))})
	eventually(t, "the repair", func() bool {
		return len(rules(t, node)) > 0 && strings.Contains(shell("nft list tables"), "inet kiosc-br-")
	})
	eventually(t, "the warning about Docker", func() bool { return warned("Run: systemctl restart docker") })
	require.False(t, warned("They were restored"), "nothing was open")
	id := randomHex(6)
	o.order(id, 1, 1, "start", "fetch", "8080")
	r, lines := o.told(id, 1)
	require.True(t, r.HostFault)
	require.Contains(t, strings.Join(lines, "\n"), `must run "systemctl restart docker"`)

	shell("iptables-restore <" + saved)
	eventually(t, "that warning to clear", func() bool { return !warned("restart docker") })
}
