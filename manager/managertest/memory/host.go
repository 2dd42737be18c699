package memory

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
)

// Host is a simulated Docker host. What it is ordered to do is done at once.
type Host struct {
	*simhost.Host
	ID      string
	cluster *Cluster
}

// Host registers a Docker host, as joining does. Its node id is its name.
func (c *Cluster) Host(name string) *Host {
	c.T.Helper()
	c.Do(&state.NodeRegistered{
		Node: state.Node{ID: name, Name: name, Role: state.AgentNode, JoinedAt: time.Now().UTC()},
	})
	return &Host{
		Host:    &simhost.Host{Name: name, Engine: "engine of " + name, Process: "process of " + name},
		ID:      name,
		cluster: c,
	}
}

// Session is a connection of an agent with a manager.
type Session struct {
	tunnel *wire.Session
	lost   *atomic.Bool
	end    func()
	err    error // why the agent was not let in, or its session ended; valid after Close
}

// Connect begins a session with a manager, until Close or the end of the test. It returns once the host is let in, or
// refused.
func (h *Host) Connect(m *Manager) *Session {
	h.cluster.T.Helper()
	s := h.cluster.Dial(h.ID, m)
	ctx, cancel := context.WithCancel(h.cluster.T.Context())
	up, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		s.err = h.Serve(ctx, s.tunnel, m.id, func() { close(up) })
	}()
	end := s.end
	s.end = sync.OnceFunc(func() {
		cancel()
		<-ended
		end()
	})
	select {
	case <-up:
	case <-ended:
	}
	return s
}

// Dial begins a connection of a node's agent with a manager, over which nothing was said yet.
func (c *Cluster) Dial(node string, m *Manager) *Session {
	c.T.Helper()
	agentEnd, managerEnd := net.Pipe()
	lost := new(atomic.Bool)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan struct{})
	go func() {
		defer close(served)
		conn := tls.Server(&pipe{managerEnd, lost, c.Addresses[node]},
			c.credentials(pki.RoleManager, m.id).ServerConfig([]string{wire.ALPNAgent}))
		m.Serve(ctx, conn, pki.Peer{Role: pki.RoleAgent, NodeID: node, ClusterID: "memory"})
	}()
	tunnel, err := wire.NewClientSession(tls.Client(&pipe{agentEnd, lost, nil},
		c.credentials(pki.RoleAgent, node).ClientConfig(wire.ALPNAgent)))
	require.NoError(c.T, err)
	s := &Session{tunnel: tunnel, lost: lost}
	s.end = sync.OnceFunc(func() {
		tunnel.Close()
		cancel()
		<-served
	})
	c.T.Cleanup(s.Close)
	m.sessions = append(m.sessions, cancel)
	return s
}

func (c *Cluster) credentials(role pki.Role, node string) *pki.Credentials {
	identity, err := pki.NewIdentity(c.ca, role, node, "memory", time.Now(), 0)
	if err != nil {
		panic(err) // also called outside of the test's goroutine
	}
	return pki.NewCredentials(identity)
}

// Link is the agent's side.
func (s *Session) Link() *wire.Session { return s.tunnel }

// Close ends the session from the agent's side, and returns when both sides have noticed.
func (s *Session) Close() { s.end() }

// Err is why the agent was refused, or its session has ended, once it has.
func (s *Session) Err() error { return s.err }

// Lose loses all that either side sends from here on, as a cable that is cut does. Neither side is told.
func (s *Session) Lose() { s.lost.Store(true) }

// pipe is one end of a connection.
type pipe struct {
	net.Conn
	lost *atomic.Bool
	from net.Addr // optional
}

func (p *pipe) RemoteAddr() net.Addr { return cmp.Or(p.from, p.Conn.RemoteAddr()) }

func (p *pipe) Read(b []byte) (int, error) {
	for {
		n, err := p.Conn.Read(b)
		if err != nil || !p.lost.Load() {
			return n, err
		}
	}
}

func (p *pipe) Write(b []byte) (int, error) {
	if p.lost.Load() {
		return len(b), nil
	}
	return p.Conn.Write(b)
}
