package enforcer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
)

const (
	// queryTimeout is below the four seconds after which Docker's resolver gives up.
	queryTimeout = 3500 * time.Millisecond
	// maxQueries limits a network's concurrent upstream queries, and maxConns its TCP connections.
	maxQueries, maxConns = 128, 32
	// queryRate limits a network's upstream queries per second, after a burst. Further ones wait.
	queryRate, queryBurst = 200, 1000
	// maxTTL makes clients repeat a lookup well before its lease expires, in seconds.
	maxTTL = 300
	// maxAnswers limits the records of a response.
	maxAnswers = 64
	// udpSize avoids fragmentation.
	udpSize = 1232
)

// resolver serves DNS at the gateway of one network.
type resolver struct {
	guard   *guard
	ctx     context.Context
	cancel  context.CancelFunc
	servers []*dns.Server
	serving sync.WaitGroup
	slots   chan struct{}
	queries *rate.Limiter

	mu   sync.Mutex
	last map[netip.Addr]string // the last name from each container, without a search domain
}

// startResolver does nothing if the resolver runs.
func (g *guard) startResolver() error {
	if g.resolver != nil {
		return nil
	}
	address := netip.AddrPortFrom(g.network.Gateway.Addr(), firewall.ResolverPort).String()
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	conns, err := net.Listen("tcp", address)
	if err != nil {
		return errors.Join(err, packets.Close())
	}
	r := &resolver{guard: g, slots: make(chan struct{}, maxQueries), last: make(map[netip.Addr]string)}
	r.queries = rate.NewLimiter(queryRate, queryBurst)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.servers = []*dns.Server{
		{PacketConn: packets, UDPSize: udpSize},
		{Listener: netutil.LimitListener(timedListener{conns}, maxConns)},
	}
	for _, s := range r.servers {
		started := make(chan struct{})
		s.Handler, s.NotifyStartedFunc = r, sync.OnceFunc(func() { close(started) })
		r.serving.Go(func() {
			defer s.NotifyStartedFunc()
			if err := s.ActivateAndServe(); err != nil {
				g.enforcer.cfg.Logger.Error("a project's resolver has stopped", "project", g.network.Project,
					"error", err)
			}
		})
		<-started // a server cannot be shut down earlier
	}
	g.resolver = r
	g.resolving.Store(true)
	return nil
}

func (g *guard) stopResolver() {
	r := g.resolver
	if r == nil {
		return
	}
	g.resolver = nil
	g.resolving.Store(false)
	r.cancel()
	for _, s := range r.servers {
		_ = s.Shutdown() // fails only if it has stopped already
	}
	r.serving.Wait()
}

// timedListener gives writes a deadline, which the library does not. Otherwise, a client that never reads could block
// the shutdown.
type timedListener struct{ net.Listener }

func (l timedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return timedConn{conn}, err
}

type timedConn struct{ net.Conn }

func (c timedConn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(queryTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// ServeDNS implements dns.Handler.
func (r *resolver) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	from, err := netip.ParseAddrPort(w.RemoteAddr().String())
	if err != nil || len(query.Question) != 1 || !r.guard.network.Subnet.Contains(from.Addr()) {
		w.Close()
		return
	}
	response := r.respond(from.Addr(), query)
	response.RecursionAvailable, response.Compress = true, true
	size := dns.MinMsgSize
	if edns := query.IsEdns0(); edns != nil {
		size = int(min(edns.UDPSize(), udpSize))
		response.SetEdns0(udpSize, false)
	}
	if _, udp := w.RemoteAddr().(*net.UDPAddr); udp {
		response.Truncate(size)
	}
	_ = w.WriteMsg(response) // the client repeats its query
}

func (r *resolver) respond(from netip.Addr, query *dns.Msg) *dns.Msg {
	question, response := query.Question[0], new(dns.Msg).SetReply(query)
	name := strings.ToLower(strings.TrimSuffix(question.Name, "."))
	allowed, restricted := r.guard.allowsName(name)
	expansion := r.isExpansion(from, name)
	switch {
	case query.Opcode != dns.OpcodeQuery || question.Qclass != dns.ClassINET ||
		question.Qtype == dns.TypeAXFR || question.Qtype == dns.TypeIXFR:
		return response.SetRcode(query, dns.RcodeNotImplemented)
	case !restricted:
	case !allowed || !egress.ValidName(name):
		if !expansion && question.Qtype != dns.TypePTR && question.Qtype != dns.TypeAAAA && egress.ValidName(name) &&
			strings.Contains(name, ".") {
			lookup := egress.Destination{Host: name, Protocol: egress.DNS}
			r.guard.enforcer.blocked.add(r.guard.network.Project, from, lookup)
		}
		return response.SetRcode(query, dns.RcodeNameError)
	case question.Qtype == dns.TypeAAAA: // project networks have no IPv6 route
		return response
	}
	upstream, err := r.forward(name, question.Qtype, restricted)
	if err != nil {
		r.guard.enforcer.cfg.Logger.Debug("cannot resolve a name", "project", r.guard.network.Project, "error", err)
		return response.SetRcode(query, dns.RcodeServerFailure)
	}
	response.Rcode, response.Answer = upstream.Rcode, upstream.Answer
	return response
}

// isExpansion reports whether a name is the client's previous one with a search domain, which is not worth a report.
func (r *resolver) isExpansion(from netip.Addr, name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.last[from]
	domain, extends := strings.CutPrefix(name, last+".")
	if extends && strings.Contains(last, ".") && slices.Contains(r.guard.enforcer.upstream.Load().search, domain) {
		return true
	}
	r.last[from] = name
	return false
}

// forward opens the addresses in the response if the network is restricted.
func (r *resolver) forward(name string, kind uint16, restricted bool) (*dns.Msg, error) {
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	default:
		return nil, errors.New("too many concurrent queries")
	}
	ctx, cancel := context.WithTimeout(r.ctx, queryTimeout)
	defer cancel()
	if err := r.queries.Wait(ctx); err != nil {
		return nil, err
	}
	response, err := r.guard.enforcer.upstream.Load().exchange(ctx, name, kind)
	if err != nil {
		return nil, err
	}
	response.Answer = response.Answer[:min(len(response.Answer), maxAnswers)]
	var addrs []netip.Addr
	for _, record := range response.Answer {
		record.Header().Ttl = min(record.Header().Ttl, maxTTL)
		if a, ok := record.(*dns.A); ok {
			if addr, ok := netip.AddrFromSlice(a.A.To4()); ok {
				addrs = append(addrs, addr)
			}
		}
	}
	if !restricted || len(addrs) == 0 {
		return response, nil
	}
	return response, r.guard.open(ctx, name, addrs)
}
