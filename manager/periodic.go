package manager

import (
	"cmp"
	"context"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/control/lifecycle"
	"kiosc/manager/control/tasks"
	"kiosc/manager/control/versioncheck"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
	"kiosc/manager/web/acme"
	"kiosc/manager/web/gateway"
)

// settle is how long a new leader waits with the periodic tasks: agents come back to it within seconds.
const settle = 10 * time.Second

// TaskNames are those of all periodic tasks. Some of them exist only with certain settings.
var TaskNames = []string{"check", "drop-uploads", "prune-timeline", "sync", "stop-expired", "stop-inactive", "orphans",
	"release-seats", archiveTask, ldapTask, upstream.SyncTask, backupTask, acme.TaskName, contentstore.CollectTask,
	contentstore.VerifyTask, versioncheck.TaskName, "prune-statistics"}

// periodic are the tasks that the leader does now and then. Settings may give each another schedule.
func (m *Manager) periodic() []tasks.Task {
	controller := lifecycle.New(lifecycle.Config{
		Node:          m.node,
		Usage:         m.usage,
		MaxInactivity: m.service.Apps.MaxInactivity,
		Grace:         func() time.Duration { return cmp.Or(m.now().SyncGrace, lifecycle.DefaultGrace) },
		KeepSilent:    func() bool { return m.now().KeepSilent },
		StopSuspended: m.dispatcher.StopSuspended,
		Logger:        m.cfg.Logger,
	})
	checks := gateway.Checks{Hub: m.hub, Subdomains: m.cfg.Web.Apps != nil}
	versions := versioncheck.New(versioncheck.Config{
		Node:       m.node,
		Store:      m.store,
		Hosts:      m.hub,
		Progress:   m.dispatcher.Progress,
		Unenforced: m.dispatcher.Unenforced,
		Request:    checks.Request,
		App:        checks.App,
		Secrets:    m.dispatcher.Secrets,
	})
	prune := func(ctx context.Context) (msg.Text, error) {
		return m.service.Timeline.Prune(ctx, m.now().Site.KeepTimeline)
	}
	pruneStatistics := func(ctx context.Context) (msg.Text, error) {
		return m.service.Apps.PruneStatistics(ctx, m.now().Site.KeepStatistics)
	}
	return []tasks.Task{
		{Name: "check", Schedule: "30s", Timeout: 30 * time.Second, Run: m.dispatcher.Check,
			About: "Compares the Docker containers on each Docker host with the stored state, in case an event was " +
				"missed."},
		{Name: "drop-uploads", Schedule: "1m", Timeout: 30 * time.Second,
			Run:   m.nodes.IfClockRight(m.service.Files.DropIdleUploads),
			About: "Deletes incomplete uploads of small files."},
		{Name: "prune-timeline", Schedule: "23 2 * * *", Timeout: 10 * time.Minute, Run: m.nodes.IfClockRight(prune),
			About: "Deletes timeline events that are older than the retention period."},
		{Name: "prune-statistics", Schedule: "23 2 * * *", Timeout: 10 * time.Minute,
			Run:   m.nodes.IfClockRight(pruneStatistics),
			About: "Deletes usage statistics that are older than the retention period."},
		{Name: "sync", Schedule: "1m", Run: controller.Sync,
			About: "Retries the last action of instances that are not in their desired state, such as those that " +
				"have exited."},
		{Name: "stop-expired", Schedule: "1m", Run: m.nodes.IfClockRight(controller.StopExpired),
			About: "Stops apps that have reached their maximum lifetime or an idle timeout set in minutes."},
		{Name: "stop-inactive", Schedule: "11 1 * * *", Run: m.nodes.IfClockRight(controller.StopInactive),
			About: "Stops apps that have reached an idle timeout set in days."},
		{Name: "release-seats", Schedule: "1m", Run: m.nodes.IfClockRight(m.service.Apps.ReleaseSeats),
			About: "Releases the seats and per-user instances of users who no longer have access."},
		{Name: versioncheck.TaskName, Schedule: "41 2 * * *", Timeout: 20 * time.Hour, Run: versions.Run,
			About: "Starts each sleeping published version, and notifies its owner if it no longer responds."},
		{Name: "orphans", Schedule: "30 * * * *", Timeout: 30 * time.Second, Run: m.dispatcher.RemoveOrphans,
			About: "Removes this cluster's orphaned Docker containers."},
		{Name: contentstore.CollectTask, Schedule: "17 4 * * *", Timeout: 12 * time.Hour,
			Run:   m.nodes.IfClockRight(m.content.Collect),
			About: "Deletes archived images and snapshots that neither the site nor a retained backup needs."},
		{Name: contentstore.VerifyTask, Schedule: "37 5 * * *", Timeout: 12 * time.Hour, Run: m.content.VerifyNext,
			About: "Checks that the content store has all images, code and snapshots, and reads a part of the data."},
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
	run := func(ctx context.Context) (summary msg.Text, err error) {
		err = m.service.Site.RecordScheduledBackup(ctx, func() (stored bool, err error) {
			summary, stored, err = m.backups.RunScheduled(ctx, m.cfg.Backups)
			return stored, err
		})
		return summary, err
	}
	return []tasks.Task{{Name: backupTask, Schedule: "47 3 * * *", Timeout: time.Hour, Run: run,
		About: "Creates and verifies a backup, and deletes the oldest ones."}}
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
		About: "Synchronizes users' names, groups and roles from LDAP directories, and deactivates users who were " +
			"removed there."}}
}

func (m *Manager) syncDirectories(ctx context.Context) (msg.Text, error) {
	if !m.node.CaughtUp() {
		return "", fault.New(fault.Unavailable, "This manager has just become the leader and is still catching up.")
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
		About: "Synchronizes projects, users and roles from the upstream site."}}
}

func (m *Manager) certificatesTask() []tasks.Task {
	if m.acme == nil {
		return nil
	}
	return []tasks.Task{{Name: acme.TaskName, Schedule: "30s", Timeout: 3 * acme.Timeout,
		About: "Obtains the web port's TLS certificates from the certificate authority, and renews them before they " +
			"expire.",
		Run: func(ctx context.Context) (msg.Text, error) {
			return m.acme.Renew(ctx, tasks.Asked(ctx))
		}}}
}
