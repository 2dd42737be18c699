package manager

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/manager/control/agents"
	"kiosc/manager/control/lifecycle"
	"kiosc/manager/control/tasks"
	"kiosc/manager/control/usage"
	"kiosc/manager/node/keys"
	"kiosc/manager/node/peers"
	"kiosc/manager/service/upstream"
	"kiosc/manager/web/acme"
)

// settle is how long a new leader waits with the periodic tasks: agents come back to it within seconds.
const settle = 10 * time.Second

// TaskNames are those of all periodic tasks. Some of them exist only with certain settings.
var TaskNames = []string{"check", "drop-uploads", "prune-timeline", "sync", "stop-expired", "stop-inactive", "orphans",
	ldapTask, upstream.SyncTask, backupTask, acme.TaskName}

// periodic are the tasks that the leader does now and then. Settings may give each another schedule.
func (m *Manager) periodic() []tasks.Task {
	care := lifecycle.New(lifecycle.Config{
		Node:          m.node,
		Usage:         m.usage,
		MaxInactivity: m.service.Apps.MaxInactivity,
		Grace:         func() time.Duration { return cmp.Or(m.now().SyncGrace, lifecycle.DefaultGrace) },
		KeepSilent:    func() bool { return m.now().KeepSilent },
		Logger:        m.cfg.Logger,
	})
	return []tasks.Task{
		{Name: "check", Schedule: "30s", Timeout: 30 * time.Second, Run: m.dispatcher.Check,
			About: "Compares what each Docker host has with what is known of it, in case an event was missed."},
		{Name: "drop-uploads", Schedule: "1m", Timeout: 30 * time.Second,
			Run:   m.timely(m.service.Files.DropIdleUploads),
			About: "Drops small files whose upload was begun and has stopped."},
		{Name: "prune-timeline", Schedule: "23 2 * * *", Timeout: 10 * time.Minute, Run: m.timely(m.pruneTimeline),
			About: "Removes events of the timeline that are older than the site keeps them."},
		{Name: "sync", Schedule: "1m", Run: care.Sync,
			About: "Repeats the last action of containers that are not what they should be, such as apps that have " +
				"ended."},
		{Name: "stop-expired", Schedule: "1m", Run: m.timely(care.StopExpired),
			About: "Stops apps whose maximum lifetime is over, and those unused for a threshold in minutes."},
		{Name: "stop-inactive", Schedule: "11 1 * * *", Run: m.timely(care.StopInactive),
			About: "Stops apps that nobody has used for as many days as they may be unused."},
		{Name: "orphans", Schedule: "30 * * * *", Timeout: 30 * time.Second, Run: m.dispatcher.RemoveOrphans,
			About: "Removes Docker containers of this cluster that belong to no container any more."},
	}
}

// timely keeps a task that ends what is old from its work while this manager may have the wrong time. One that is
// known to have it hands the leadership over besides.
func (m *Manager) timely(run func(context.Context) (string, error)) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if !m.nodes.ClockRight() {
			return "", fault.New(fault.Unavailable, "Nothing was done, because the clocks of the managers differ.")
		}
		return run(ctx)
	}
}

// pruneTimeline removes what is older than the site's setting says.
func (m *Manager) pruneTimeline(ctx context.Context) (string, error) {
	keep := m.now().Site.KeepTimeline
	if keep == 0 {
		return "all events are kept", nil
	}
	removed, err := m.service.Timeline.Prune(ctx, time.Now().Add(-keep))
	return fmt.Sprintf("%d events removed", removed), err
}

// registerTasks has the leader run the periodic tasks.
func (m *Manager) registerTasks() error {
	for _, t := range slices.Concat(m.periodic(), m.directoryTask(), m.upstreamTask(), m.backupTask(),
		m.certificatesTask()) {
		if err := m.tasks.Register(t); err != nil {
			return err
		}
	}
	return nil
}

// called serves what other managers call.
func (m *Manager) called(ctx context.Context, from, method string, body []byte) ([]byte, error) {
	switch {
	case tasks.Serves(method):
		return m.tasks.Call(ctx, method, body)
	case agents.Serves(method):
		return m.hub.Call(ctx, method, body)
	case method == peers.MethodLook:
		return m.peers.Look(ctx, body)
	case method == keys.Method:
		return m.keeper.Serve(from, body)
	case method == usage.Method:
		return m.usage.Serve(body)
	}
	return m.nodes.Call(ctx, from, method, body)
}
