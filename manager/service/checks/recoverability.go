package checks

import (
	"cmp"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

const (
	settingsPage = adminPages + "settings"
	volumesPage  = adminPages + "volumes"
)

// content checks the content store and what it holds.
func (v *survey) content() error {
	damaged, err := v.Images.DamageConcerns(operator)
	v.notify("image-damage", damaged...)
	f := v.facts
	if f == nil {
		v.unknown(notKnownYet, "snapshot-problems", "store-health", "store-local", "snapshots-off", "image-archive-off")
		return err
	}
	v.notify("snapshot-problems", f.SnapshotProblems...)
	for _, text := range f.StoreProblems {
		if f.StoreNeeded {
			v.notify("store-health", site.Concern{Key: "store " + cause(text.String()), Text: text, Patience: patience})
		} else {
			v.fail("store-health", "", text).Severity = info
		}
	}
	if !f.StoreChecked {
		v.unknown(notKnownYet, "store-health")
	}
	if f.Store.Name == "" {
		v.unknown(notKnownYet, "store-local")
	} else if f.Store.Local {
		v.fail("store-local", "", msg.New("The content store is on a manager's own disk, at %s. Snapshots and "+
			"archived images would be lost with that machine.", f.Store.Name), f.Store.Name)
	}
	if !f.ScheduledSnapshots {
		v.fail("snapshots-off", settingsPage, "Scheduled snapshots are disabled, so volumes are not protected "+
			"against the loss of a host.")
	}
	if !f.ImageArchive {
		v.fail("image-archive-off", settingsPage, "The image archive is disabled, so images are not protected "+
			"against the loss of a registry.")
	}
	return err
}

func (v *survey) backups() error {
	backedUp, failed, err := v.Site.BackedUp(operator, v.tasks)
	switch {
	case err != nil:
		return err
	case backedUp:
	case v.leaderless:
		v.unknown(needsLeader, "backup-schedule")
	default:
		v.fail("backup-schedule", site.BackupsPage, "No backups are scheduled, and none was created in the last 7 "+
			"days.")
	}
	if v.facts == nil || v.facts.Backups.Name == "" {
		v.unknown("Without scheduled backups, Kiosc does not know where backups are stored.", "backups-local")
	} else if at := v.facts.Backups; at.Local {
		v.fail("backups-local", site.BackupsPage, msg.New("Backups are stored on a manager's own disk, at %s. They "+
			"would be lost with that machine.", at.Name), at.Name)
	}
	if !failed.IsZero() && !v.reported("backup-result") {
		v.fail("backup-result", site.BackupsPage, msg.New("The last backup failed on %s.", msg.Moment(failed)))
	}
	old, err := v.Site.BackupConcerns(operator)
	for _, c := range old {
		v.fail("backup-clients", c.Page, c.Text, c.Text.String())
	}
	return err
}

// recovery reads the summary that "kiosc store status --check" is based on.
func (v *survey) recovery() (err error) {
	if v.Recovery, err = v.Site.Recovery(v.ctx, operator); v.Recovery == nil {
		v.unknown(notKnownYet, "backup-age", "recovery", "lost-volumes")
		return err
	}
	var first *site.RecoveryException
	var causes []string
	for i, e := range v.Recovery.Exceptions {
		problem := withoutFigures(e.Problem.String())
		if e.Kind == client.ExceptionBackup {
			v.fail("backup-age", e.Page, e.Problem, problem).Remedy = e.Remedy
			continue
		}
		first = cmp.Or(first, &v.Recovery.Exceptions[i])
		causes = append(causes, strings.Join([]string{e.Kind, e.Project, e.Name, e.Container, problem}, "/"))
	}
	if first != nil {
		example := msg.Join(": ", msg.Verbatim(first.Subject), first.Problem)
		if first.Subject == "" {
			example = first.Problem
		}
		text := msg.New("Not everything is recoverable. Exceptions: %d. %s", len(causes), example)
		v.fail("recovery", "/kioscadmin/overview#recovery", text, causes...).Remedy = first.Remedy
	}
	if n := v.Recovery.Lost; n > 0 {
		v.fail("lost-volumes", volumesPage, msg.New("Volumes that are no longer on any Docker host: %d.", n))
	}
	if n := v.Recovery.Conflicts; n > 0 {
		v.fail("lost-volumes", volumesPage, msg.New("Volumes with a conflict: %d.", n))
	}
	return err
}
