package firewall_test

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
)

func TestApply_CommitsOnlyDifferences(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so that the namespace ends with the test's thread
	require.NoError(t, syscall.Unshare(syscall.CLONE_NEWNET), "run the tests as root")
	dir := t.TempDir()
	calls := filepath.Join(dir, "calls")
	script := fmt.Sprintf("#!/bin/sh\necho >>%s\nexec /usr/sbin/iptables-restore \"$@\"\n", calls)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "iptables-restore"), []byte(script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	iptables := func(args string) string {
		out, err := exec.Command("/usr/sbin/iptables", strings.Fields("-w 5 -t mangle "+args)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	f := firewall.New("node")
	rules := firewall.Rules{
		Networks: []firewall.Network{{Bridge: "br-test", Gateway: netip.MustParseAddrPort("192.0.2.1:80")}},
	}
	apply := func() (commits int) {
		require.NoError(t, os.WriteFile(calls, nil, 0o600))
		require.NoError(t, f.Apply(t.Context(), rules))
		lines, err := os.ReadFile(calls)
		require.NoError(t, err)
		return len(lines)
	}
	require.Equal(t, 1, apply())
	require.Zero(t, apply())

	intact := iptables("-S")
	for _, damage := range []string{"-F", "-F INPUT", "-R KIOSC-node-IN2 1 -j RETURN", "-I KIOSC-node-FW -j RETURN"} {
		iptables(damage)
		require.Equal(t, 1, apply(), damage)
		require.Equal(t, intact, iptables("-S"), damage)
		require.Zero(t, apply(), damage)
	}

	rules.Nodes = []netip.Addr{netip.MustParseAddr("198.51.100.7")}
	require.Equal(t, 1, apply())
	require.Contains(t, iptables("-S"), "198.51.100.7")
}
