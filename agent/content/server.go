// Package content serves a project's small files to its containers on this Docker host, from a cache on disk.
//
// Invariants:
//   - The server listens only at the gateways of project networks.
//   - The network and source address identify the caller. Headers are never trusted.
//   - A manager authorizes every request, including those served from the cache.
//   - Content is verified against its hash before it is cached.
package content

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/limiter"
	"kiosc/cluster/wire"
)

const (
	// Port is where containers ask for small files, at the gateway of their project's network; it is in the links.
	Port = 8080
	// reconcileInterval is how often the projects' networks are looked at without being asked to.
	reconcileInterval = 30 * time.Second
	// maxFileConns bounds the connections from one project's network, maxAllFileConns those from all. More wait.
	maxFileConns    = 64
	maxAllFileConns = 1024

	fileHeadTimeout = 10 * time.Second
	fileIdleTimeout = 15 * time.Second
	// fileWriteTimeout is how long a container may take to read an answer; the largest file has 128 MiB.
	fileWriteTimeout = 10 * time.Minute
	maxFileHead      = 16 << 10
	filesStopGrace   = 2 * time.Second
)

// Config holds the dependencies of a Server.
type Config struct {
	// CacheDir is emptied when the server starts.
	CacheDir string
	Engine   *engine.Engine
	// Managers returns the current sessions with managers.
	Managers func() []*wire.Session
	Logger   *slog.Logger
}

// Server is the HTTP server from which containers fetch small files.
type Server struct {
	cfg    Config
	cache  *fileCache
	server *http.Server
	conns  *limiter.Limiter // by network ID

	mu        sync.Mutex // one look at the networks at a time
	closed    bool
	listening map[string]*fileListener // network id → where it is served
	failed    map[string]string        // network id → why it isn't, for people
	running   sync.WaitGroup
}

// New returns a Server, which listens once Run is called.
func New(cfg Config) *Server {
	s := &Server{
		cfg:       cfg,
		cache:     newFileCache(cfg.CacheDir, maxCached),
		conns:     limiter.New(maxAllFileConns, maxFileConns),
		listening: make(map[string]*fileListener),
		failed:    make(map[string]string),
	}
	s.server = &http.Server{
		Handler:        s,
		ReadTimeout:    fileHeadTimeout,
		IdleTimeout:    fileIdleTimeout,
		WriteTimeout:   fileWriteTimeout,
		MaxHeaderBytes: maxFileHead,
		ErrorLog:       log.New(io.Discard, "", 0), // clients' faults
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, networkKey{}, c.(*fileConn).network)
		},
	}
	return s
}

// networkKey finds the network in the context of a request.
type networkKey struct{}

// Run listens in the projects' networks until ctx ends, and returns after all requests have.
func (s *Server) Run(ctx context.Context) {
	if err := s.cache.clear(); err != nil {
		s.cfg.Logger.Error("containers cannot download small files", "error", err)
	}
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	for {
		s.reconcile(ctx)
		select {
		case <-tick.C:
			continue
		case <-ctx.Done():
		}
		break
	}
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	grace, cancel := context.WithTimeout(context.Background(), filesStopGrace)
	defer cancel()
	if s.server.Shutdown(grace) != nil {
		s.server.Close()
	}
	s.running.Wait()
}

// reconcile begins to listen where a network is new, and ends it where one has gone.
func (s *Server) reconcile(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	networks, err := s.cfg.Engine.ProjectNetworks(ctx)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Logger.Debug("cannot list the project networks", "error", err)
		}
		return
	}
	there := make(map[string]bool)
	for _, n := range networks {
		there[n.ID] = true
	}
	// First: a new network may have the address of one that has gone.
	for id, l := range s.listening {
		if !there[id] {
			l.Close()
			delete(s.listening, id)
		}
	}
	for id := range s.failed {
		if !there[id] {
			delete(s.failed, id)
		}
	}
	for _, n := range networks {
		if s.listening[n.ID] == nil {
			s.listen(n)
		}
	}
}

// listen begins to serve a network. s.mu is held.
func (s *Server) listen(n engine.ProjectNetwork) {
	why := ""
	var ln net.Listener
	if !engine.IsLocal(n.Gateway) {
		why = "The agent is not in the network namespace of this Docker Engine, as with rootless Docker."
	} else {
		var err error
		if ln, err = wire.ListenShared(net.JoinHostPort(n.Gateway.String(), strconv.Itoa(Port))); err != nil {
			why = "The agent cannot listen on the gateway of the project network: " + err.Error() + "."
		}
	}
	if why != "" {
		if s.failed[n.ID] != why {
			s.cfg.Logger.Warn("a project's containers cannot download small files on this Docker "+
				"host", "project", n.Project,
				"reason", why)
		}
		s.failed[n.ID] = why
		return
	}
	delete(s.failed, n.ID)
	l := &fileListener{Listener: ln, network: n, conns: s.conns}
	l.open, l.cancel = context.WithCancel(context.Background())
	s.listening[n.ID] = l
	s.running.Go(func() {
		if err := s.server.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.cfg.Logger.Warn("the small file server in a project network has stopped", "project", n.Project,
				"error", err)
			s.forget(n.ID, l)
		}
	})
}

// forget makes the next look listen anew.
func (s *Server) forget(network string, l *fileListener) {
	l.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listening[network] == l {
		delete(s.listening, network)
	}
}

// Problem reports why the containers of a project can't fetch files on this host; empty where they can. It looks for
// new networks first, so that a container that is about to be started finds its own served.
func (s *Server) Problem(ctx context.Context, project string) string {
	s.reconcile(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listening {
		if l.network.Project == project {
			return ""
		}
	}
	for _, why := range s.failed {
		return why // the same for all
	}
	return "The agent does not know the project network."
}

// fileListener accepts connections from one project's network, as many at once as there are slots.
type fileListener struct {
	net.Listener
	network engine.ProjectNetwork
	conns   *limiter.Limiter
	open    context.Context // ends with Close
	cancel  context.CancelFunc
}

// Accept waits for a slot before the next connection is taken.
func (l *fileListener) Accept() (net.Conn, error) {
	release, err := l.conns.Wait(l.open, l.network.ID)
	if err != nil {
		return nil, net.ErrClosed
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		release()
		return nil, err
	}
	return &fileConn{Conn: conn, network: l.network, release: release}, nil
}

// Close also ends the wait for a slot.
func (l *fileListener) Close() error {
	l.cancel()
	return l.Listener.Close()
}

// fileConn is a connection that came over a project's network.
type fileConn struct {
	net.Conn
	network engine.ProjectNetwork
	release func()
}

// Close gives the slot back.
func (c *fileConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// remoteAddr is where a request came from.
func remoteAddr(r *http.Request) netip.Addr {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return from.Addr().Unmap()
}
