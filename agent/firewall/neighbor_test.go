package firewall_test

import (
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
)

func TestForgetNeighbor_DeletesOneUnresolvedEntry(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so that the namespace ends with the test's thread
	require.NoError(t, syscall.Unshare(syscall.CLONE_NEWNET), "run the tests as root")
	shell := func(script string) string {
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	shell("ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up")
	shell("ip addr add 192.0.2.1/24 dev eth0")
	for _, to := range []string{"192.0.2.2:9", "192.0.2.3:9"} {
		conn, err := net.Dial("udp", to)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("late"))
		require.NoError(t, err)
	}
	require.Contains(t, shell("ip neigh"), "192.0.2.2")

	firewall.ForgetNeighbor(netip.MustParseAddr("192.0.2.2"))
	require.NotContains(t, shell("ip neigh"), "192.0.2.2")
	require.Contains(t, shell("ip neigh"), "192.0.2.3")
}
