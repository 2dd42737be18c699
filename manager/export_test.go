package manager

import (
	"context"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// Told has a manager hear from another one, whose clock may be wrong.
func (m *Manager) Told(from string, status *wire.PeerStatus) { m.nodes.Told(from, status) }

// BeginRemoval does what a leader does that ends in the middle of removing a manager without a vote.
func (m *Manager) BeginRemoval(node string) error {
	_, err := m.node.Propose(context.Background(), &state.NodeRemoved{Node: node, At: time.Now().UTC()})
	return err
}

// Members is how many managers are in Raft.
func (m *Manager) Members() int {
	members, _ := m.node.Members()
	return len(members)
}

// Propose proposes a command on this manager.
func (m *Manager) Propose(ctx context.Context, c state.Command) error {
	_, err := m.node.Propose(ctx, c)
	return err
}

// TransferLeadership has another voter take over.
func (m *Manager) TransferLeadership(ctx context.Context) error {
	return m.node.TransferLeadership(ctx)
}
