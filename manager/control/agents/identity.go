package agents

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// aliveTimeout is how long an agent may take to answer before another one with its identity takes its place.
	aliveTimeout = 5 * time.Second
	// conflictShown is how long operators are warned after the last try of an agent that was turned away.
	conflictShown = time.Minute
	// compareEvery is how often the sessions of all managers are compared.
	compareEvery = 3 * time.Second
	// sameAge is the difference up to which two sessions count as equally old, because the managers' messages take
	// time.
	sameAge = time.Second
)

// claim is an agent's to be a node. A data directory that was copied leads to two: each has the node's certificate.
type claim struct {
	// Process differs between two agents that run; empty for one that is too old to say it. Engine is the id of its
	// Docker Engine, empty where that isn't known.
	Process, Engine string
	Name, Address   string        // for people
	Age             time.Duration // of its session
}

func (s *session) claim() claim {
	address := s.tunnel.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	c := claim{Process: s.hello.Process, Engine: s.hello.Engine.ID, Name: s.hello.Name, Address: address}
	if !s.began.IsZero() {
		c.Age = time.Since(s.began)
	}
	return c
}

func (c claim) String() string { return fmt.Sprintf("%s (%s)", c.Name, c.Address) }

// before tells whether a claim goes before another one: that with the Docker Engine which the node is known to have,
// and else the older one.
func (c claim) before(other claim, engine string) bool {
	if mine, theirs := c.Engine == engine, other.Engine == engine; engine != "" && mine != theirs {
		return mine
	}
	if (c.Age - other.Age).Abs() > sameAge {
		return c.Age > other.Age
	}
	return c.Process < other.Process
}

// conflict is what was found out about two agents with one identity.
type conflict struct {
	holder, refused claim
	held            time.Time // when the holder was last known to be there
	at              time.Time // when the other one was turned away last
}

// takenError says that another agent is the node.
type takenError struct{ holder claim }

func (c *takenError) Error() string {
	return "Another agent uses this node's identity: " + c.holder.String() + ". If this data directory is a copy, " +
		"empty it and join again with a token from: kiosc join-token agent"
}

// claimNode makes s the session of its node. Where another agent has the same identity and is alive, that is the node,
// unless it has come with another Docker Engine than the node is known to have. An agent's own former session, which
// may look alive for some time after a power failure, answers no more.
func (h *Hub) claimNode(ctx context.Context, s *session) error {
	mine, engine := s.claim(), h.engineOf(s.node)
	if c, found := h.conflictOf(s.node); found && mine.Process != "" && c.refused.Process == mine.Process &&
		time.Since(c.held) < h.cfg.Grace() {
		return h.reject(s.node, c.holder, mine, c.held) // the node's own agent may just be starting again
	}
	for {
		old := h.session(s.node)
		if old != nil && old.alive(ctx) {
			if holder := old.claim(); !mine.before(holder, engine) {
				return h.reject(s.node, holder, mine, time.Now())
			}
		}
		if rival, there := h.rival(ctx, s); there && !mine.before(rival, engine) {
			return h.reject(s.node, rival, mine, time.Now())
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if h.replace(old, s) {
			return nil
		}
	}
}

// replace makes s the node's session in place of old, unless there is another by now.
func (h *Hub) replace(old, s *session) bool {
	h.mu.Lock()
	if h.sessions[s.node] != old {
		h.mu.Unlock()
		return false
	}
	s.began = time.Now()
	h.sessions[s.node] = s
	delete(h.doubted, s.node)
	h.routesChanged()
	h.mu.Unlock()
	if old != nil {
		old.tunnel.Close()
	}
	h.announce()
	return true
}

func (s *session) alive(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, aliveTimeout)
	defer cancel()
	return s.tunnel.Ping(ctx) == nil
}

// reject notes that a claim was refused, because the holder is the node.
func (h *Hub) reject(node string, holder, refused claim, held time.Time) error {
	h.mu.Lock()
	before, known := h.conflicts[node]
	h.conflicts[node] = conflict{holder, refused, held, time.Now()}
	h.mu.Unlock()
	if !known || before.refused.Process != refused.Process {
		h.logger.Error("two agents use the same identity; rejected the second", "node", node, "first", holder.String(),
			"second", refused.String())
	}
	return &takenError{holder}
}

func (h *Hub) conflictOf(node string) (c conflict, found bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, found = h.conflicts[node]
	return c, found
}

// engineOf is the id of the Docker Engine that a node is known to have; empty for none.
func (h *Hub) engineOf(node string) (id string) {
	h.store.View(func(tx *state.Tx) error {
		n, _, err := tx.Node(node)
		id = n.EngineID
		return err
	})
	return id
}

// rival finds an agent that another manager has a session with, by the identity of s, and that is alive.
func (h *Hub) rival(ctx context.Context, s *session) (c claim, there bool) {
	for _, manager := range h.rivals(s) {
		ctx, cancel := context.WithTimeout(ctx, aliveTimeout+time.Second)
		err := h.cfg.Mesh.Call(ctx, manager, methodClaim, s.node, &c)
		cancel()
		if err == nil && c.Process != "" && c.Process != s.hello.Process {
			return c, true
		}
	}
	return c, false
}

// rivals are the managers that say that they have a session with another agent of the identity of s.
func (h *Hub) rivals(s *session) (managers []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for manager, process := range h.routes[s.node] {
		if process != "" && s.hello.Process != "" && process != s.hello.Process {
			managers = append(managers, manager)
		}
	}
	slices.Sort(managers)
	return managers
}

// claimOf is the claim of the agent that has a session here, if it is alive.
func (h *Hub) claimOf(ctx context.Context, node string) (claim, error) {
	s := h.session(node)
	if s == nil || !s.alive(ctx) {
		return claim{}, errNoClaim
	}
	return s.claim(), nil
}

var errNoClaim = fault.New(fault.NotFound, "This manager has no session with the Docker host.")

// resolveConflicts ends this manager's sessions with agents that are not the node, until ctx ends. Two of them can be
// let in by two managers at the same time.
func (h *Hub) resolveConflicts(ctx context.Context) {
	tick := time.NewTicker(compareEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for _, s := range h.allSessions() {
			rival, there := h.rival(ctx, s)
			if mine := s.claim(); there && rival.before(mine, h.engineOf(s.node)) {
				h.reject(s.node, rival, mine, time.Now())
				s.tunnel.Close()
			}
		}
	}
}

// Warnings are sentences for operators about agents that were turned away of late, by node id.
func (h *Hub) Warnings() map[string]msg.Text {
	h.mu.Lock()
	defer h.mu.Unlock()
	warnings := make(map[string]msg.Text)
	for node, c := range h.conflicts {
		if time.Since(c.at) > max(conflictShown, h.cfg.Grace()) {
			delete(h.conflicts, node)
			continue
		}
		warnings[node] = msg.New("Two agents use this identity: %s is connected, and %s is rejected. Delete the "+
			"copy's data directory and join it again.", c.holder.String(), c.refused.String())
	}
	return warnings
}
