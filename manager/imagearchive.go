package manager

import (
	"context"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/imagearchive"
	"kiosc/manager/control/tasks"
	"kiosc/manager/node/contentstore"
)

const archiveTask = "archive-images"

// assembleArchive needs the hub and the content store.
func (m *Manager) assembleArchive() {
	m.archive = imagearchive.New(imagearchive.Config{
		Node:    m.node,
		Hosts:   m.hub,
		Store:   m.content.Await,
		Enabled: m.content.ImageArchive,
		Logger:  m.cfg.Logger,
	})
	m.bundles = bundlestore.New(bundlestore.Config{
		Node:    m.node,
		Content: m.content.Await,
		Dir:     m.cfg.DataDir,
		Room:    m.disk.Check,
		Logger:  m.cfg.Logger,
	})
	m.content.Register(contentstore.Section{
		Prefix:  oci.Prefix,
		Verify:  m.archive.Verify,
		Corrupt: m.archive.Corrupt,
		Collect: func(ctx context.Context, store blob.Store, keep contentstore.Retention) error {
			return m.archive.Collect(ctx, store, keep.Cutoff)
		},
	})
}

func (m *Manager) archiveTask() []tasks.Task {
	run := func(ctx context.Context) (msg.Text, error) { return m.archive.Run(ctx, tasks.Asked(ctx)) }
	return []tasks.Task{{Name: archiveTask, Schedule: "1m", Timeout: 12 * time.Hour, Run: m.nodes.IfClockRight(run),
		About: "Copies the images in use to the content store, and releases those that are no longer needed."}}
}
