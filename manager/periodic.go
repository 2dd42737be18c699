package manager

import (
	"cmp"
	"context"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/control/lifecycle"
	"kiosc/manager/control/tasks"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/upstream"
	"kiosc/manager/web/acme"
)

// settle is how long a new leader waits with the periodic tasks: agents come back to it within seconds.
const settle = 10 * time.Second

// TaskNames are those of all periodic tasks. Some of them exist only with certain settings.
var TaskNames = []string{"check", "drop-uploads", "prune-timeline", "sync", "stop-expired", "stop-inactive", "orphans",
	"release-seats", archiveTask, ldapTask, upstream.SyncTask, backupTask, acme.TaskName, contentstore.CollectTask,
	contentstore.VerifyTask}

// periodic are the tasks that the leader does now and then. Settings may give each another schedule.
func (m *Manager) periodic() []tasks.Task {
	controller := lifecycle.New(lifecycle.Config{
		Node:          m.node,
		Usage:         m.usage,
		MaxInactivity: m.service.Apps.MaxInactivity,
		Grace:         func() time.Duration { return cmp.Or(m.now().SyncGrace, lifecycle.DefaultGrace) },
		KeepSilent:    func() bool { return m.now().KeepSilent },
		Logger:        m.cfg.Logger,
	})
	prune := func(ctx context.Context) (msg.Text, error) {
		return m.service.Timeline.Prune(ctx, m.now().Site.KeepTimeline)
	}
	return []tasks.Task{
		{Name: "check", Schedule: "30s", Timeout: 30 * time.Second, Run: m.dispatcher.Check,
			About: "Compares what each Docker host has with what is known of it, in case an event was missed."},
		{Name: "drop-uploads", Schedule: "1m", Timeout: 30 * time.Second,
			Run:   m.nodes.IfClockRight(m.service.Files.DropIdleUploads),
			About: "Drops small files whose upload was begun and has stopped."},
		{Name: "prune-timeline", Schedule: "23 2 * * *", Timeout: 10 * time.Minute, Run: m.nodes.IfClockRight(prune),
			About: "Removes events of the timeline that are older than the site keeps them."},
		{Name: "sync", Schedule: "1m", Run: controller.Sync,
			About: "Repeats the last action of containers that are not what they should be, such as apps that have " +
				"ended."},
		{Name: "stop-expired", Schedule: "1m", Run: m.nodes.IfClockRight(controller.StopExpired),
			About: "Stops apps whose maximum lifetime is over, and those unused for a threshold in minutes."},
		{Name: "stop-inactive", Schedule: "11 1 * * *", Run: m.nodes.IfClockRight(controller.StopInactive),
			About: "Stops apps that nobody has used for as many days as they may be unused."},
		{Name: "release-seats", Schedule: "1m", Run: m.nodes.IfClockRight(m.service.Apps.ReleaseSeats),
			About: "Releases the seats and per-user instances of users who no longer have access."},
		{Name: "orphans", Schedule: "30 * * * *", Timeout: 30 * time.Second, Run: m.dispatcher.RemoveOrphans,
			About: "Removes Docker containers of this cluster that belong to no container any more."},
		{Name: contentstore.CollectTask, Schedule: "17 4 * * *", Timeout: 12 * time.Hour,
			Run:   m.nodes.IfClockRight(m.content.Collect),
			About: "Deletes archived images and snapshots that neither the site nor a retained backup needs."},
		{Name: contentstore.VerifyTask, Schedule: "37 5 * * 0", Timeout: 12 * time.Hour, Run: m.content.VerifyPresence,
			About: "Checks that the content store has all archived images and snapshots."},
	}
}

// registerTasks has the leader run the periodic tasks.
func (m *Manager) registerTasks() error {
	for _, t := range slices.Concat(m.periodic(), m.directoryTask(), m.upstreamTask(), m.backupTask(),
		m.archiveTask(), m.certificatesTask()) {
		if err := m.tasks.Register(t); err != nil {
			return err
		}
	}
	return nil
}

const backupTask = site.BackupTask

func (m *Manager) backupTask() []tasks.Task {
	if m.cfg.Backups.Dir == "" {
		return nil
	}
	run := func(ctx context.Context) (msg.Text, error) {
		e := timeline.NewEvent(auth.Actor{}, timeline.AppAdmin, "", "backup_create", "make a backup of the whole state")
		if err := m.service.Timeline.RecordReading(ctx, e); err != nil {
			return "", err
		}
		return m.backups.RunScheduled(ctx, m.cfg.Backups)
	}
	return []tasks.Task{{Name: backupTask, Schedule: "47 3 * * *", Timeout: time.Hour, Run: run,
		About: "Writes a backup to where they are kept, verifies it, and removes the oldest."}}
}

// ldapTask is the name of the periodic task that syncs with the directories.
const ldapTask = "ldap-sync"

// syncTimeout ends a sync with all directories. One of 5,000 people takes seconds.
const syncTimeout = 30 * time.Minute

// directoryTask is nothing without a directory.
func (m *Manager) directoryTask() []tasks.Task {
	if len(m.directories) == 0 {
		return nil
	}
	return []tasks.Task{{Name: ldapTask, Schedule: "15m", Timeout: syncTimeout, Run: m.syncDirectories,
		About: "Brings names, groups and roles of people from LDAP directories up to date, and deactivates who has " +
			"left."}}
}

func (m *Manager) syncDirectories(ctx context.Context) (msg.Text, error) {
	if !m.node.CaughtUp() {
		return "", fault.New(fault.Unavailable, "This manager has just begun to lead and waits for the state.")
	}
	return m.service.People.SyncDirectories(ctx)
}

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

func (m *Manager) certificatesTask() []tasks.Task {
	if m.acme == nil {
		return nil
	}
	return []tasks.Task{{Name: acme.TaskName, Schedule: "30s", Timeout: 3 * acme.Timeout,
		About: "Gets the web port's certificates from the certificate authority, and renews them in time.",
		Run: func(ctx context.Context) (msg.Text, error) {
			return m.acme.Renew(ctx, tasks.Asked(ctx))
		}}}
}
