//go:build e2e

package e2e_test

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/miekg/dns"

	"kiosc/deploy/testbed"
)

// The addresses of the machine that stands in for the internet. They are from documentation and unique local ranges,
// and exist only in the testbed's network namespaces.
const (
	internet = "p2"

	range4, inside4, outside4 = "198.51.100.0/24", "198.51.100.10", "203.0.113.10"
	range6, inside6, outside6 = "fd00:e:1::/64", "fd00:e:1::10", "fd00:e:2::10"
	// The nameserver is inside the ranges, because allowing its address must not allow all names.
	nameserver4, nameserver6 = "198.51.100.53", "fd00:e:1::53"

	dbAddress, cdnAddress, otherAddress = "192.0.2.1", "192.0.2.2", "192.0.2.3"
)

var targetPorts = []string{"443", "5432", "8000", "8100", "8101"}

// targets are echo servers and a nameserver in the testbed's machines. They record everything that arrives.
type targets struct {
	machines *testbed.Machines
	zone     map[string]string // name or wildcard → IPv4 address
	serving  sync.WaitGroup

	mu   sync.Mutex
	seen map[string]int // token or queried name → count
}

func newTargets(m *testbed.Machines) *targets {
	ts := &targets{machines: m, seen: map[string]int{}, zone: map[string]string{
		"db.example.test":    dbAddress,
		"*.cdn.test":         cdnAddress,
		"cdn.test":           otherAddress,
		"notcdn.test":        otherAddress,
		"*.db.example.test":  otherAddress,
		"*.other.test":       otherAddress,
		"host.inner.test":    m.IP(dockerHost),
		"peer.inner.test":    m.IP("d2"),
		"manager.inner.test": m.IP("p1"),
	}}
	m.Cleanup(ts.serving.Wait)
	return ts
}

func (ts *targets) record(token string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.seen[strings.TrimSpace(token)]++
}

func (ts *targets) count(token string) int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.seen[token]
}

// serve runs a server until the test ends and closes its socket.
func (ts *targets) serve(socket io.Closer, run func()) {
	ts.machines.Cleanup(func() { socket.Close() })
	ts.serving.Go(run)
}

func (ts *targets) listenPackets(network, address string, handle func(net.PacketConn, []byte, net.Addr)) error {
	conn, err := net.ListenPacket(network, address)
	if err != nil {
		return err
	}
	ts.serve(conn, func() {
		for buffer := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			handle(conn, buffer[:n], from)
		}
	})
	return nil
}

// listen starts echo servers on a machine's addresses, and records the SYNs and pings that reach the machine.
func (ts *targets) listen(machine string, addresses ...string) {
	ts.machines.Helper()
	for network, handle := range map[string]func(net.PacketConn, []byte, net.Addr){
		"ip4:tcp":       ts.recordSYN,
		"ip6:tcp":       ts.recordSYN,
		"ip4:icmp":      ts.recordPing,
		"ip6:ipv6-icmp": ts.recordPing,
	} {
		ts.machines.InNetwork(machine, func() error { return ts.listenPackets(network, "", handle) })
	}
	for _, port := range targetPorts {
		ts.machines.InNetwork(machine, func() error { return ts.echoTCP(":" + port) })
		for _, address := range addresses { // a wildcard socket would respond from the wrong address
			ts.machines.InNetwork(machine, func() error {
				return ts.listenPackets("udp", net.JoinHostPort(address, port), ts.echoUDP)
			})
		}
	}
}

func (ts *targets) recordSYN(_ net.PacketConn, segment []byte, _ net.Addr) {
	const flags, syn = 13, 0x02
	if len(segment) > flags && segment[flags] == syn {
		ts.record(fmt.Sprint(binary.BigEndian.Uint16(segment)))
	}
}

func (ts *targets) recordPing(_ net.PacketConn, message []byte, _ net.Addr) {
	const header, echo4, echo6 = 8, 8, 128
	if len(message) > header && (message[0] == echo4 || message[0] == echo6) {
		ts.record(string(message[header:]))
	}
}

func (ts *targets) echoUDP(conn net.PacketConn, token []byte, from net.Addr) {
	ts.record(string(token))
	conn.WriteTo(token, from)
}

func (ts *targets) echoTCP(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	ts.serve(listener, func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer conn.Close() // a blocked peer never closes it
			ts.serving.Go(func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					ts.record(lines.Text())
					fmt.Fprintln(conn, lines.Text())
				}
			})
		}
	})
	return nil
}

// resolve starts the nameserver on an address of a machine. It never forwards a query.
func (ts *targets) resolve(machine, address string) {
	ts.machines.Helper()
	address = net.JoinHostPort(address, "53")
	ts.machines.InNetwork(machine, func() error {
		conn, err := net.ListenPacket("udp", address)
		if err != nil {
			return err
		}
		ts.serve(conn, func() { dns.ActivateAndServe(nil, conn, ts) })
		listener, err := net.Listen("tcp", address)
		if err == nil {
			ts.serve(listener, func() { dns.ActivateAndServe(listener, nil, ts) })
		}
		return err
	})
}

func (ts *targets) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	question := query.Question[0]
	name := strings.ToLower(strings.TrimSuffix(question.Name, "."))
	ts.record(name)
	address, ok := ts.zone[name]
	if _, parent, _ := strings.Cut(name, "."); !ok {
		address, ok = ts.zone["*."+parent]
	}
	response := new(dns.Msg).SetReply(query)
	response.RecursionAvailable = true
	switch {
	case !ok:
		response.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 600}
		response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(address)}}
	}
	w.WriteMsg(response)
}
