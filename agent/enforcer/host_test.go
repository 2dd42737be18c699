package enforcer

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netns"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

const (
	isolatedMarker = "KIOSC_TEST_IN_NAMESPACE"
	bridge         = "br-0123456789ab"
	appAddr        = "10.1.0.2"
	nameserver     = "10.2.0.53"
	// The remote namespace has all addresses of 10.2.0.0/16 except the host's, 10.2.0.1.
	server, other, manager = "10.2.0.7", "10.2.0.8", "10.2.0.9"
	moment, tick           = 20 * time.Second, 10 * time.Millisecond
)

var network = Network{
	Network: firewall.Network{Bridge: bridge, Gateway: netip.MustParseAddrPort("10.1.0.1:8080")},
	Project: "p",
	Subnet:  netip.MustParsePrefix("10.1.0.0/26"),
	Running: true,
}

// host is a network namespace without a way out, between the namespaces "app" and "remote".
type host struct {
	*testing.T
	*Enforcer
	dir      string
	stop     func()
	restored atomic.Int32

	mu      sync.Mutex
	queries []*dns.Msg
}

// onHost runs the test again in new network and mount namespaces. It returns nil in the original process.
func onHost(t *testing.T) *host {
	t.Parallel()
	if os.Getenv(isolatedMarker) == "" {
		binary, err := os.Executable()
		require.NoError(t, err)
		child := exec.Command("unshare", "--net", "--mount", binary, "-test.v", "-test.timeout=3m",
			"-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), isolatedMarker+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "--- PASS: "+t.Name())
		return nil
	}
	h := &host{T: t, dir: t.TempDir()}
	h.shell(`mkdir -p /run/netns; mount -t tmpfs none /run/netns; ip netns add app; ip netns add remote
		ip link set lo up; ip link add ` + bridge + ` up type bridge; ip addr add 10.1.0.1/26 dev ` + bridge + `
		ip link add app up master ` + bridge + ` type veth peer eth0 netns app
		ip -n app link set eth0 up; ip -n app addr add 10.1.0.2/26 dev eth0; ip -n app route add default via 10.1.0.1
		ip link add remote up type veth peer eth0 netns remote; ip addr add 10.3.0.1/24 dev remote
		ip -n remote link set eth0 up; ip -n remote link set lo up; ip -n remote addr add 10.3.0.2/24 dev eth0
		ip -n remote route add local 10.2.0.0/16 dev lo; ip -n remote route add default via 10.3.0.1
		ip route add default via 10.3.0.2
		echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter`)
	require.NoError(t, os.WriteFile(filepath.Join(h.dir, "resolv.conf"),
		[]byte("search corp.test\nnameserver "+nameserver+"\n"), 0o600))
	h.in("remote", h.serve)
	h.start()
	t.Cleanup(func() { h.stop() })
	return h
}

func (h *host) shell(script string) string {
	h.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	require.NoError(h, err, "%s", out)
	return string(out)
}

// in runs f in a namespace, in which its sockets remain.
func (h *host) in(name string, f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := netns.Get()
	require.NoError(h, err)
	defer own.Close()
	target, err := netns.GetFromName(name)
	require.NoError(h, err)
	defer target.Close()
	require.NoError(h, netns.Set(target))
	defer func() { require.NoError(h, netns.Set(own)) }()
	f()
}

// serve echoes on two ports, and resolves a name to the address in its first label, such as 10-2-0-7.example.test.
func (h *host) serve() {
	for _, port := range []string{":80", ":443"} {
		l, err := net.Listen("tcp4", port)
		require.NoError(h, err)
		h.Cleanup(func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go io.Copy(conn, conn)
			}
		}()
	}
	packets, err := net.ListenPacket("udp4", nameserver+":53")
	require.NoError(h, err)
	h.Cleanup(func() { packets.Close() })
	go dns.ActivateAndServe(nil, packets, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		h.mu.Lock()
		h.queries = append(h.queries, query)
		h.mu.Unlock()
		name, response := query.Question[0].Name, new(dns.Msg).SetReply(query)
		response.Answer = []dns.RR{&dns.A{
			Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 86400},
			A:   net.ParseIP(strings.ReplaceAll(dns.SplitDomainName(name)[0], "-", ".")),
		}}
		w.WriteMsg(response)
	}))
}

func nameOf(addr string) string { return strings.ReplaceAll(addr, ".", "-") + ".example.test" }

// start starts an enforcer, like an agent that has no leader yet.
func (h *host) start() {
	h.Enforcer = New(Config{
		Dir:        h.dir,
		Firewall:   firewall.New("node"),
		ResolvConf: filepath.Join(h.dir, "resolv.conf"),
		Warn:       func(_ string, text msg.Text) { require.Empty(h, text) },
		Restored:   func() { h.restored.Add(1) },
		Logger:     slog.Default(),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	e := h.Enforcer
	running.Go(func() { e.Run(ctx, 200*time.Millisecond) })
	h.stop = func() { cancel(); running.Wait() }
	h.apply()
}

func (h *host) apply() {
	h.Helper()
	require.NoError(h, h.Sync([]Network{network}, func(a netip.Addr) bool { return a.String() == manager }, "p"))
}

func (h *host) set(text string) {
	h.Helper()
	policy, err := egress.Parse(text)
	require.NoError(h, err)
	h.SetPolicy("p", policy)
	h.apply()
}

func (h *host) dial(address string) (conn net.Conn, err error) {
	h.in("app", func() { conn, err = net.DialTimeout("tcp4", address, moment) })
	return conn, err
}

func (h *host) reaches(address string) bool {
	conn, err := h.dial(address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (h *host) ask(transport string, query *dns.Msg) (response *dns.Msg) {
	h.Helper()
	var err error
	h.in("app", func() {
		response, _, err = (&dns.Client{Net: transport, Timeout: moment}).Exchange(query, nameserver+":53")
	})
	require.NoError(h, err)
	return response
}

func (h *host) lookup(name string) (rcode int) {
	h.Helper()
	return h.ask("udp4", new(dns.Msg).SetQuestion(name+".", dns.TypeA)).Rcode
}

func echo(conn net.Conn) error {
	conn.SetDeadline(time.Now().Add(moment))
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}
