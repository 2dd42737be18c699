package manager

import (
	"context"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/manager/control/recovery"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/node/contentstore"
)

// assembleSnapshots creates the snapshot controller, and registers its section of the content store.
func (m *Manager) assembleSnapshots() {
	m.snapshots = snapshots.New(snapshots.Config{
		Node:       m.node,
		Operations: m.operations,
		Content:    m.content,
		Hosts:      m.hub,
		Retention: func() (snapshots.Retention, error) {
			keep, err := m.content.Retention()
			return snapshots.Retention{Uploads: keep.Uploads, InBackup: keep.InBackup}, err
		},
		HostWarnings: func(node string) []msg.Text { return m.nodes.HostWarnings(node) },
		CapableHosts: func() map[string]bool { return m.dispatcher.SnapshotHosts() },
		Settings:     func() snapshots.Settings { return m.now().Snapshots },
		ClockRight:   func() bool { return m.nodes.ClockRight() },
		Call:         m.peers.Call,
		Logger:       m.cfg.Logger,
	})
	m.content.Register(contentstore.Section{
		Prefix:  snapshots.Prefix,
		Verify:  m.snapshots.Verify,
		Corrupt: m.snapshots.Corrupt,
		Collect: func(ctx context.Context, _ blob.Store, _ contentstore.Retention) error {
			return m.snapshots.Collect(ctx)
		},
	})
}

// recovery needs the content store, the snapshots and the backups.
func (m *Manager) recovery() *recovery.Reporter {
	return &recovery.Reporter{
		State:     m.store,
		Store:     m.content.Store,
		Snapshots: m.snapshots,
		Backups:   m.backups.Stored,
		Retained: func() ([]time.Time, error) {
			keep, err := m.content.Retention()
			return keep.Confirmed, err
		},
		Logger: m.cfg.Logger,
	}
}
