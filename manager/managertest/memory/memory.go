// Package memory has a cluster in memory, for tests with the fake clock of testing/synctest: a grace period of a minute
// is over at once, and a test can wait until nothing more happens.
//
// It owns what stands between the parts of a manager and other machines: a state to which commands are applied without
// Raft, the managers' words to each other, and connections of Docker hosts that are pipes. State, sessions and their
// protocol are real. No program imports it.
package memory

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
)

// Grace is the time for which a Docker host may be unseen.
const Grace = time.Minute

// Cluster is what all managers know. Each of them has applied every command at once.
type Cluster struct {
	// Addresses are those that agents connect from, by node. They are optional.
	Addresses map[string]net.Addr

	T        *testing.T
	Store    *state.Store
	ca       *pki.CA
	mu       sync.Mutex // guards all below, and the order of commands
	index    uint64
	term     uint64
	leader   string
	refuse   func(state.Command) error
	managers map[string]*Manager
}

// Run runs a test of a cluster in a bubble of its own, in which time passes only while everything waits.
func Run(t *testing.T, test func(c *Cluster)) {
	t.Helper()
	RunAt(t, state.KnownLevel, test)
}

// RunAt is Run at a given feature level.
func RunAt(t *testing.T, level state.FeatureLevel, test func(c *Cluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, store.Close()) })
		ca, err := pki.NewCA("memory", time.Now())
		require.NoError(t, err)
		c := &Cluster{T: t, Store: store, ca: ca, managers: make(map[string]*Manager)}
		c.Do(&state.FeatureLevelReached{Level: level})
		test(c)
	})
}

// Pass lets time pass on the fake clock, and then everything come to rest.
func Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Do applies a command, which must be accepted, and returns its result.
func (c *Cluster) Do(command state.Command) any {
	c.T.Helper()
	result, err := c.apply(command)
	require.NoError(c.T, err, "%T", command)
	return result
}

// apply encodes and decodes a command, as Raft does.
func (c *Cluster) apply(command state.Command) (any, error) {
	raw, err := state.Encode(command)
	if err != nil {
		return nil, err
	}
	decoded, err := state.Decode(raw)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	results, err := c.Store.Apply([]state.Entry{{Index: c.index, Command: decoded}})
	if err != nil {
		return nil, err
	}
	return results[0].Value, results[0].Err
}

// Refuse has managers fail the commands for which f returns an error, and not apply them; nil for none.
func (c *Cluster) Refuse(f func(state.Command) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refuse = f
}

// Commands is how many were applied.
func (c *Cluster) Commands() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index
}

// View reads the state.
func (c *Cluster) View(f func(tx *state.Tx) error) {
	c.T.Helper()
	require.NoError(c.T, c.Store.View(f))
}

// Manager is a manager with its sessions. It is the agents.Node and the agents.Mesh of these.
type Manager struct {
	*agents.Hub
	id       string
	cluster  *Cluster
	told     []func(msg any)
	sessions []func() // each ends one
}

// Connected tells whether the node has a session with this manager.
func (m *Manager) Connected(node string) bool {
	_, here := m.ConnectedTo(node)
	return here
}

// Manager makes a manager. The first one leads. change, where it isn't nil, changes the settings of its Hub.
func (c *Cluster) Manager(id string, change func(*agents.Config)) *Manager {
	m := &Manager{id: id, cluster: c}
	cfg := agents.Config{
		Node:     m,
		Store:    c.Store,
		Mesh:     m,
		Managers: c.addresses,
		Renew:    func(peer pki.Peer, _ []byte) ([]byte, error) { return []byte("renewed for " + peer.NodeID), nil },
		Grace:    func() time.Duration { return Grace },
		Logger:   slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&cfg)
	}
	m.Hub = agents.New(cfg)
	c.mu.Lock()
	first := len(c.managers) == 0
	c.managers[id] = m
	c.mu.Unlock()
	if first {
		m.Lead()
	}
	return m
}

func (c *Cluster) manager(id string) *Manager {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.managers[id]
}

func (c *Cluster) addresses() (all []wire.ManagerAddress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.managers {
		all = append(all, wire.ManagerAddress{ID: id, Address: id + ".example:7000"})
	}
	return all
}

// Lead makes the manager the leader of a new term.
func (m *Manager) Lead() {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.cluster.term++
	m.cluster.leader = m.id
}

// ID is the manager's node id.
func (m *Manager) ID() string { return m.id }

// Term is the Raft term.
func (m *Manager) Term() uint64 {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.cluster.term
}

// Leader is the node id of the manager that leads.
func (m *Manager) Leader() string {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.cluster.leader
}

// Leading tells whether this manager leads.
func (m *Manager) Leading() bool { return m.Leader() == m.id }

// Propose applies a command, unless Refuse has something against it.
func (m *Manager) Propose(ctx context.Context, command state.Command) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m.cluster.mu.Lock()
	refuse := m.cluster.refuse
	m.cluster.mu.Unlock()
	if refuse != nil {
		if err := refuse(command); err != nil {
			return nil, err
		}
	}
	var level state.FeatureLevel
	m.cluster.Store.View(func(tx *state.Tx) error {
		level = tx.FeatureLevel()
		return nil
	})
	if state.LevelOf(command) > level {
		return nil, consensus.ErrTooEarly
	}
	return m.cluster.apply(command)
}

// Sync has nothing to wait for.
func (m *Manager) Sync(context.Context) error { return nil }

// OnTold has f called with what other managers tell, besides this one's Hub.
func (m *Manager) OnTold(f func(msg any)) { m.told = append(m.told, f) }

// Tell has all other managers told at once.
func (m *Manager) Tell(msg any) {
	for _, to := range m.cluster.addresses() {
		if to.ID == m.id {
			continue
		}
		other := m.cluster.manager(to.ID)
		other.Told(m.id, msg)
		for _, f := range other.told {
			f(msg)
		}
	}
}

var errUnreachable = fault.New(fault.Unavailable, "The manager can't be reached.")

// Relay opens a stream over another manager's session with an agent.
func (m *Manager) Relay(ctx context.Context, through, node string, kind wire.Kind, header any) (*wire.Stream, error) {
	if other := m.cluster.manager(through); other != nil {
		return other.Open(ctx, node, kind, header)
	}
	return nil, errUnreachable
}

// Call calls a method of another manager's Hub.
func (m *Manager) Call(ctx context.Context, manager, method string, in, out any) error {
	other := m.cluster.manager(manager)
	if other == nil {
		return errUnreachable
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := other.Hub.Call(ctx, method, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

// End takes the manager from the cluster, as if it had died: nobody reaches it, and its sessions end.
func (m *Manager) End() {
	m.cluster.mu.Lock()
	delete(m.cluster.managers, m.id)
	m.cluster.mu.Unlock()
	for _, to := range m.cluster.addresses() {
		m.cluster.manager(to.ID).Left(m.id)
	}
	for _, end := range m.sessions {
		end()
	}
}
