package manager

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/manager/control/tasks"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/people"
)

// DirectoryConfig is an LDAP directory that people log in with, and what its groups give.
type DirectoryConfig struct {
	LDAP  ldap.Config
	Rules people.GroupRules
}

// openDirectories connects to no directory yet: one that is down keeps no manager from starting.
func (m *Manager) openDirectories() error {
	for _, c := range m.cfg.Directories {
		d, err := ldap.New(c.LDAP, m.cfg.Logger)
		if err != nil {
			return err
		}
		m.directories = append(m.directories, people.DirectoryWithRules{Directory: d, Rules: c.Rules})
		m.closers = append(m.closers, d.Close)
	}
	return nil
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

func (m *Manager) syncDirectories(ctx context.Context) (string, error) {
	if !m.node.CaughtUp() {
		return "", fault.New(fault.Unavailable, "This manager has just begun to lead and waits for the state.")
	}
	return m.service.People.SyncDirectories(ctx)
}
