package manager

import (
	"time"

	"kiosc/manager/control/tasks"
	"kiosc/manager/service/upstream"
)

// upstreamTimeout ends a sync with the upstream site. One of 5,000 users and 2,000 projects takes seconds.
const upstreamTimeout = 10 * time.Minute

// upstreamTask is nothing where this site takes nothing over.
func (m *Manager) upstreamTask() []tasks.Task {
	if !m.cfg.Site.Upstream.Target {
		return nil
	}
	schedule := tasks.Off
	if m.cfg.Site.Upstream.Enable {
		schedule = m.service.Upstream.SyncInterval().String()
	}
	sync := upstream.NewSyncer(upstream.SyncConfig{
		Node:    m.node,
		Source:  m.service.Upstream.Source,
		Options: m.service.Upstream.SyncOptions(),
		Logger:  m.cfg.Logger,
	})
	return []tasks.Task{{Name: upstream.SyncTask, Schedule: schedule, Timeout: upstreamTimeout, Run: sync.Run,
		About: "Takes projects, users and roles over from the upstream site."}}
}
