// Package installproxy is the HTTP proxy of one installation. It stands between the install command, which runs users'
// code, and the site's proxy, which the firewall cannot see through.
//
// Invariants:
//   - Requests go only to the site's proxy, and only for a mirror or for a destination that the policy allows.
//   - Only the installation's network is served, and it never gets the credentials of the site's proxy.
//   - Nothing is looked up in the DNS before the policy has allowed it.
package installproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

const (
	maxConnections = 256
	maxHeader      = 64 << 10 // bytes
	maxProblems    = 16
	// connectTimeout is how long a request's header, a connection or the response to CONNECT may take.
	connectTimeout = 30 * time.Second
)

// Config describes a Proxy.
type Config struct {
	// Upstream is the URL of the site's proxy, with its credentials. CA has further roots for it, in PEM format.
	Upstream, CA string
	// Clients is the installation's network.
	Clients netip.Prefix
	Policy  egress.Policy
	// Mirrors are host:port addresses that are always allowed.
	Mirrors []string
	// Protects reports the addresses of managers, Docker hosts and Docker networks.
	Protects func(netip.Addr) bool
	// Lookup resolves a name as this host does.
	Lookup func(ctx context.Context, name string) ([]netip.Addr, error)
}

// Proxy is safe for concurrent use.
type Proxy struct {
	cfg      Config
	upstream *upstream
	server   *http.Server
	cancel   context.CancelFunc
	serving  sync.WaitGroup
	// handling is held for reading during a request, because the server does not wait for its handlers.
	handling sync.RWMutex

	mu       sync.Mutex
	resolved map[string][]netip.Addr
	problems []msg.Text
}

// Start serves a listener until Close, or closes it and fails. ctx limits every request.
func Start(ctx context.Context, listener net.Listener, cfg Config) (*Proxy, error) {
	upstream, err := newUpstream(cfg.Upstream, cfg.CA)
	if err != nil {
		listener.Close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	p := &Proxy{cfg: cfg, upstream: upstream, cancel: cancel, resolved: make(map[string][]netip.Addr)}
	p.server = &http.Server{
		Handler:           http.HandlerFunc(p.handle),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: connectTimeout,
		IdleTimeout:       connectTimeout,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          log.New(io.Discard, "", 0), // clients' faults
	}
	p.serving.Go(func() { _ = p.server.Serve(netutil.LimitListener(listener, maxConnections)) })
	return p, nil
}

// Close ends all connections. It returns a log line for each destination that was blocked or has failed.
func (p *Proxy) Close() []msg.Text {
	p.cancel()
	p.server.Close()
	p.serving.Wait()
	p.handling.Lock()
	defer p.handling.Unlock()
	p.upstream.transport.CloseIdleConnections()
	return slices.Clone(p.problems)
}

func (p *Proxy) handle(w http.ResponseWriter, r *http.Request) {
	p.handling.RLock()
	defer p.handling.RUnlock()
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	to, valid := destinationOf(r)
	switch {
	case !p.cfg.Clients.Contains(from.Addr().Unmap()):
		http.Error(w, "This proxy belongs to another installation.", http.StatusForbidden)
		return
	case !valid:
		http.Error(w, "Send CONNECT, or GET, HEAD or POST with an HTTP URL.", http.StatusBadRequest)
		return
	}
	if refusal := p.check(r.Context(), to); refusal != "" {
		p.fail(w, http.StatusForbidden, refusal)
		return
	}
	forward := p.upstream.forward
	if r.Method == http.MethodConnect {
		forward = p.upstream.tunnel
	}
	switch err := forward(w, r, to.String()); {
	case errors.Is(err, errLogin):
		p.fail(w, http.StatusBadGateway, "The site's proxy requires another login. Ask an administrator to check "+
			"KIOSC_INSTALL_PROXY.")
	case err != nil:
		p.fail(w, http.StatusBadGateway, msg.New("The site's proxy did not connect to %s: %s. Ask an administrator "+
			"to check the proxy.", to.String(), err))
	}
}

func (p *Proxy) fail(w http.ResponseWriter, status int, problem msg.Text) {
	p.mu.Lock()
	if len(p.problems) < maxProblems && !slices.Contains(p.problems, problem) {
		p.problems = append(p.problems, problem)
	}
	p.mu.Unlock()
	w.WriteHeader(status)
	fmt.Fprintln(w, problem.String())
}
