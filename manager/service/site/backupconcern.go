package site

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// recentBackups is how long a requested backup affects the overview.
const recentBackups = 7 * 24 * time.Hour

// BackedUp reports whether backups are scheduled, or one succeeded in the last week, for example in a cron job. If that
// week's latest finished backup has failed, it also returns its time.
func (s *Service) BackedUp(a auth.Actor, tasks []TaskStatus) (backedUp bool, failed time.Time, err error) {
	if err := a.CheckAdmin(); err != nil {
		return false, failed, err
	}
	backedUp = slices.ContainsFunc(tasks, func(t TaskStatus) bool { return t.Name == BackupTask && t.Next != nil })
	err = s.backupEvents(recentBackups, func(e *state.Event) (more bool) {
		if e.Status == state.EventOK {
			backedUp = true
			return false
		}
		if e.Status == state.EventFailed && e.Of != "" && failed.IsZero() { // a refused request has not begun a backup
			failed = e.Time
		}
		return !backedUp || failed.IsZero()
	})
	return backedUp, failed, err
}

// BackupConcerns reports clients that take unencrypted backups, or whose backups are not counted. Only each client's
// latest request matters, so that upgrading its command ends the warning, and another client's backup does not.
func (s *Service) BackupConcerns(a auth.Actor) (list []Concern, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	forbidden := s.cfg.UnencryptedBackups() == UnencryptedForbid
	seen := make(map[string]bool)
	var unencrypted, uncounted []string
	err = s.backupEvents(recentBackups, func(e *state.Event) (more bool) {
		who, format := requester(e), e.Extra[formatDetail]
		if format == "" || seen[who] {
			return true
		}
		seen[who] = true
		if format == strconv.Itoa(UnencryptedBackup) && e.Status != state.EventFailed {
			if !forbidden {
				unencrypted = append(unencrypted, who)
			}
		} else if e.Extra[clientDetail] != "" {
			uncounted = append(uncounted, who)
		}
		return true
	})
	if len(unencrypted) > 0 {
		list = append(list, Concern{Key: "unencrypted backups", Page: backupManual, Text: msg.New("Unencrypted "+
			"backups are being taken by %s. Upgrade the kiosc command there, or set KIOSC_UNENCRYPTED_BACKUPS to "+
			"forbid.", timeline.ShortList(unencrypted))})
	}
	if len(uncounted) > 0 {
		list = append(list, Concern{Key: "old backup command", Page: backupManual, Text: msg.New("The backups of %s "+
			"may be failing, because they use an old kiosc command. Upgrade it.", timeline.ShortList(uncounted))})
	}
	return list, err
}

const backupManual = "/manual/backups#old-commands"

func requester(e *state.Event) string {
	if e.Via == auth.ViaConsole {
		return e.Via
	}
	return strings.TrimSuffix(e.User+" ("+e.Extra[state.AddressDetail]+")", " ()")
}
