package agents

import (
	"maps"
	"net"
	"sync"
	"time"

	"kiosc/cluster/handoff"
	"kiosc/cluster/wire"
)

// visitLinger is how long a visit counts after its connection has ended, because a visitor who reads a page has none.
const visitLinger = 10 * time.Second

// connTracker counts the connections of visitors to each container, here and as other managers tell.
type connTracker struct {
	mu     *sync.Mutex
	open   map[string]int            // container → connections through this manager
	ended  map[string]time.Time      // container → when its last connection ended
	others map[string]map[string]int // manager → container → connections
	said   bool                      // the others were told of visits last time
}

func newConnTracker() connTracker {
	return connTracker{mu: new(sync.Mutex), open: make(map[string]int), ended: make(map[string]time.Time),
		others: make(map[string]map[string]int)}
}

// enter counts a connection until it is closed or killed.
func (v *connTracker) enter(container string, requests *int, conn connection) *visitorConn {
	c := &visitorConn{connection: conn, of: v, container: container, requests: requests}
	c.count(true)
	return c
}

// addRequests changes a session's number of requests and returns the result.
func (v *connTracker) addRequests(requests *int, n int) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	*requests += n
	return *requests
}

// connection is one to an app: a *wire.Stream, or a *handoff.Conn.
type connection interface {
	net.Conn
	Next() ([]byte, error)
	Release()
	Wait() error
	Quiet() bool
	CloseWrite() error
	Kill()
}

// visitorConn is one connection of a visitor. It counts while it is in use, not while the proxy keeps it for the next
// one.
type visitorConn struct {
	connection
	of        *connTracker
	container string
	counted   bool // guarded by of.mu
	requests  *int // the session's; nil without a session
	endless   bool // excluded from requests; guarded by of.mu
}

// Endless marks the current response as a stream, which a stopping agent need not wait for.
func (v *visitorConn) Endless() {
	v.of.mu.Lock()
	defer v.of.mu.Unlock()
	if v.counted {
		v.countRequest(-1)
		v.endless = true
	}
}

func (v *visitorConn) countRequest(n int) {
	if v.requests != nil && !v.endless {
		*v.requests += n
	}
}

// Rest says that the connection waits to be used again.
func (v *visitorConn) Rest() { v.count(false) }

// Resume says that it is used again. It returns false when the stream can't be.
func (v *visitorConn) Resume() bool {
	if !v.Quiet() {
		return false
	}
	v.count(true)
	return true
}

// Socket is the connection itself where that is a socket, else nil.
func (v *visitorConn) Socket() *net.TCPConn {
	if c, ok := v.connection.(*handoff.Conn); ok {
		return c.Socket()
	}
	return nil
}

// Close ends the connection, see wire.Stream.
func (v *visitorConn) Close() error {
	v.count(false)
	return v.connection.Close()
}

// Kill ends the connection, see wire.Stream.
func (v *visitorConn) Kill() {
	v.count(false)
	v.connection.Kill()
}

func (v *visitorConn) count(use bool) {
	v.of.mu.Lock()
	defer v.of.mu.Unlock()
	if v.counted == use {
		return
	}
	v.counted = use
	if use {
		v.endless = false
		v.countRequest(1)
		v.of.open[v.container]++
		return
	}
	v.countRequest(-1)
	if v.of.open[v.container]--; v.of.open[v.container] == 0 {
		delete(v.of.open, v.container)
		v.of.ended[v.container] = time.Now()
	}
}

// here counts the visits through this manager, those included that have just ended.
func (v *connTracker) here(now time.Time) map[string]int {
	v.mu.Lock()
	defer v.mu.Unlock()
	count := maps.Clone(v.open)
	for container, at := range v.ended {
		if now.Sub(at) > visitLinger {
			delete(v.ended, container)
		} else if count[container] == 0 {
			count[container] = 1
		}
	}
	return count
}

func (v *connTracker) told(by string, open map[string]int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(open) == 0 {
		delete(v.others, by)
		return
	}
	v.others[by] = open
}

// Visits counts a container's visits through all managers.
func (h *Hub) Visits(container string) int {
	h.visits.mu.Lock()
	defer h.visits.mu.Unlock()
	n := h.visits.open[container]
	if n == 0 && time.Since(h.visits.ended[container]) <= visitLinger {
		n = 1
	}
	for _, open := range h.visits.others {
		n += open[container]
	}
	return n
}

// TellVisits tells the other managers who visits what through this one. Only the leader needs it, for hosts that drain.
func (h *Hub) TellVisits() {
	if h.cfg.Mesh == nil {
		return
	}
	open := h.visits.here(time.Now())
	h.visits.mu.Lock()
	silent := len(open) == 0 && !h.visits.said
	h.visits.said = len(open) > 0
	h.visits.mu.Unlock()
	if !silent {
		h.cfg.Mesh.Tell(&wire.Visits{Open: open})
	}
}
