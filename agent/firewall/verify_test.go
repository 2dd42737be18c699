package firewall_test

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
)

func TestVerify_ComparesWithTheInterfaces(t *testing.T) {
	verify := func(bridge, gateway string) error {
		return firewall.Network{Bridge: bridge, Gateway: netip.MustParseAddrPort(gateway)}.Verify()
	}
	require.NoError(t, verify("lo", "127.0.0.1:8080"))
	require.ErrorContains(t, verify("br-none", "127.0.0.1:8080"), "br-none, which was not found")
	require.ErrorContains(t, verify("lo", "127.0.0.9:8080"), "lo, which does not have the address 127.0.0.9")
}
