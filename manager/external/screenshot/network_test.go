//go:build e2e

package screenshot_test

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/external/screenshot"
)

// isolate moves the test's goroutine, and the processes that it starts, into a network that leads nowhere. WebRTC
// ignores loopback, so it gets an interface. Chromium aborts its requests when the network changes, so the interface
// must be up before the browser starts, and must not get an IPv6 address a second or two later.
func isolate(t *testing.T) {
	runtime.LockOSThread() // the thread exits with the test
	require.NoError(t, syscall.Unshare(syscall.CLONE_NEWNET|syscall.CLONE_NEWNS))
	require.NoError(t, syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
	resolver := filepath.Join(t.TempDir(), "resolv.conf")
	require.NoError(t, os.WriteFile(resolver, []byte("nameserver 127.0.0.1\n"), 0o644))
	require.NoError(t, syscall.Mount(resolver, "/etc/resolv.conf", "", syscall.MS_BIND, ""))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount("/etc/resolv.conf", syscall.MNT_DETACH)) })
	out, err := exec.Command("sh", "-ec", `ip link set lo up; ip link add near type veth peer name far
		for name in near far; do ip link set $name addrgenmode none; ip link set $name up; done
		ip address add 192.0.2.1/24 dev near; ip route add default via 192.0.2.2
		timeout 30 sh -c 'until [ $(ip link | grep -c "state UP") = 2 ]; do sleep 0.05; done'`).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// leakyPage tries to reach the listeners at port 4000, and to have names resolved.
const leakyPage = `<link rel="dns-prefetch" href="//prefetch.leak.test">
<link rel="preconnect" href="http://127.0.0.1:4000"><link rel="prefetch" href="http://127.0.0.1:4000/prefetch">
<img src="/redirect"><iframe src="/redirect"></iframe><img src="http://image.leak.test/">
<script>
navigator.sendBeacon("http://127.0.0.1:4000/beacon", "data");
fetch("http://localhost:4000/localhost", {mode: "no-cors"});
new WebSocket("ws://127.0.0.1:4000/socket");
new WebTransport("https://127.0.0.1:4000/");
// The browser exits once the page stops changing.
const busy = setInterval(() => document.body.prepend(Date.now()), 100);
const peers = [];
async function call(url) {
	const a = new RTCPeerConnection({iceServers: [{urls: url, username: "data", credential: "data"}]});
	const b = new RTCPeerConnection();
	peers.push(a, b);
	a.createDataChannel("data");
	await a.setLocalDescription();
	await b.setRemoteDescription(a.localDescription);
	await b.setLocalDescription();
	await a.setRemoteDescription(b.localDescription);
	for (const to of ["udp 1 127.0.0.1 4000 typ host", "tcp 1 127.0.0.1 4000 typ host tcptype passive",
		"udp 1 candidate.leak.test 4000 typ host", "udp 1 leak.local 4000 typ host"]) {
		await a.addIceCandidate({sdpMLineIndex: 0, candidate: "candidate:1 1 " + to});
	}
}
// TURN over TCP to a host name crashes Chromium's network service, which loses all pending requests. So that call
// waits until the others have arrived, and the completion signal is repeated until the service has restarted.
const pause = () => new Promise(resume => setTimeout(resume, 100));
const arrived = () => fetch("/arrived").then(response => response.ok || pause().then(arrived));
const done = () => fetch("/done").catch(() => pause().then(done));
Promise.allSettled(["stun:127.0.0.1:4000", "stun:stun.leak.test", "turn:127.0.0.1:4000", "turn:turn.leak.test",
	"turn:127.0.0.1:4000?transport=tcp"].map(call)).then(arrived)
	.then(() => call("turn:tcp.leak.test?transport=tcp")).then(done, done).then(() => clearInterval(busy));
</script>`

func TestTake_PageReachesOnlyTheDoor(t *testing.T) {
	isolate(t)
	var listening sync.WaitGroup
	t.Cleanup(listening.Wait)
	for _, address := range []string{"127.0.0.1:4000", "127.0.0.1:53", "224.0.0.251:5353"} {
		at, err := net.ResolveUDPAddr("udp4", address)
		require.NoError(t, err)
		conn, err := net.ListenUDP("udp4", at)
		if at.IP.IsMulticast() && err == nil {
			conn.Close()
			conn, err = net.ListenMulticastUDP("udp4", nil, at)
		}
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		listening.Go(func() {
			packet := make([]byte, 100)
			for {
				n, err := conn.Read(packet)
				if err != nil {
					return
				}
				t.Errorf("the browser sent %q to %s", packet[:n], address)
			}
		})
	}
	ln, err := net.Listen("tcp", "127.0.0.1:4000")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	listening.Go(func() {
		if conn, err := ln.Accept(); err == nil {
			conn.Close()
			t.Error("the browser connected to", ln.Addr())
		}
	})

	var asked sync.Map
	missing := func(path string) bool {
		_, ok := asked.Load(path)
		return !ok
	}
	early := []string{"/redirected", "/beacon", "/localhost", "/socket"}
	door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.URL.Path, true)
		switch {
		case r.URL.Path == "/redirect":
			http.Redirect(w, r, "http://127.0.0.1:4000/redirected", http.StatusFound)
		case r.URL.Path == "/arrived" && slices.ContainsFunc(early, missing):
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/app":
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprint(w, leakyPage)
		}
	}))
	t.Cleanup(door.Close)
	// A page at localhost is a secure context, and so has all of the browser's APIs.
	png, err := screenshot.New("/usr/bin/chromium", slog.Default()).Take(t.Context(), "http://app.localhost/app",
		door.Listener.Addr().String())
	require.NoError(t, err)
	require.NotEmpty(t, png)
	for _, path := range append(early, "/done") {
		require.False(t, missing(path), "%s reached the door", path)
	}
}
