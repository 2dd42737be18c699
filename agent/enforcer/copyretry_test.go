package enforcer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
)

func TestCopies_AreRetriedWithoutARuleChange(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	// The copies fail while another socket owns their tables.
	rival, f := firewall.New("node"), h.cfg.Firewall
	n := network.Network
	n.Resolver = true
	require.NoError(t, rival.Apply(t.Context(), firewall.Rules{Networks: []firewall.Network{n}}))
	require.NoError(t, (&firewall.Egress{Network: n, Firewall: rival, Subnet: network.Subnet}).Write(nil))
	h.set("*.example.test:443")
	h.protectHost()
	h.lookup(nameOf(server))
	require.Error(t, f.Unguarded())

	rival.Release()
	for deadline := time.Now().Add(time.Minute); f.Unguarded() != nil; time.Sleep(tick) {
		require.True(t, time.Now().Before(deadline), "no copy: %v", f.Unguarded())
		h.Check()
		h.protectHost()
	}
	h.syncing.Lock() // no repair
	defer h.syncing.Unlock()
	flushRuleset(t)
	require.True(t, h.reaches(server+":443"))
	require.False(t, h.reaches(server+":80"))
}
