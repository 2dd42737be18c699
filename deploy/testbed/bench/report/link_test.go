//go:build e2e

package report_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/quiet"
)

// The link's ends, in the range that RFC 2544 reserves for benchmarks.
const serverIP, browserIP = "198.18.44.1", "198.18.44.2"

// slowLink connects a network namespace to servers on loopback, with 10 Mbit/s and 40 ms of delay in each direction.
// It returns the options that run Chromium there.
func slowLink(b *testing.B, servers ...string) []chromedp.ExecAllocatorOption {
	namespace, err := quiet.NewNamespace()
	require.NoError(b, err)
	binary := filepath.Join(b.TempDir(), "slowlink")
	run(b, exec.Command("go", "build", "-buildvcs=false", "-o", binary, "kiosc/deploy/testbed/slowlink"))
	cable := exec.Command(binary, "--delay=40ms", "bench-server", "bench-browser")
	namespace.Enter(cable)
	start(b, cable, func() bool {
		show := exec.Command("ip", "link", "show", "bench-browser")
		namespace.Enter(show)
		return show.Run() == nil
	})
	up := func(device, ip string) *exec.Cmd {
		return exec.Command("sh", "-ec", fmt.Sprintf(`ip link set %[1]s addrgenmode none
			ip addr add %[2]s/30 dev %[1]s
			tc qdisc add dev %[1]s root tbf rate 10mbit burst 16k latency 200ms
			ip link set %[1]s up`, device, ip))
	}
	home, err := os.Open("/proc/thread-self/ns/net") // the main thread may have stayed in the new namespace
	require.NoError(b, err)
	defer home.Close()
	move := exec.Command("ip", "link", "set", "bench-server", "netns", "/proc/self/fd/3")
	move.ExtraFiles = []*os.File{home}
	for _, cmd := range []*exec.Cmd{move, up("bench-browser", browserIP)} {
		namespace.Enter(cmd)
		run(b, cmd)
	}
	run(b, up("bench-server", serverIP))
	for _, server := range servers {
		relay(b, server)
	}
	return []chromedp.ExecAllocatorOption{chromedp.ModifyCmdFunc(namespace.Enter), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP 127.0.0.1 "+serverIP)}
}

// relay offers a server's port at the near end of the link.
func relay(b *testing.B, server string) {
	_, port, _ := net.SplitHostPort(server)
	listener, err := net.Listen("tcp", net.JoinHostPort(serverIP, port))
	require.NoError(b, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	b.Cleanup(func() { cancel(); listener.Close(); running.Wait() })
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if upstream, err := net.Dial("tcp", server); err == nil {
				running.Go(func() { wire.Splice(ctx, client, upstream) })
			} else {
				client.Close()
			}
		}
	})
}

func run(b *testing.B, cmd *exec.Cmd) {
	out, err := cmd.CombinedOutput()
	require.NoError(b, err, "%v: %s", cmd.Args, out)
}

// start runs a process until the benchmark ends.
func start(b *testing.B, cmd *exec.Cmd, ready func() bool) {
	require.NoError(b, cmd.Start())
	b.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	(&testbed.Client{TB: b}).Wait(time.Minute, fmt.Sprint(cmd.Args, " is ready"), ready)
}
