package state

import (
	"cmp"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

// bucketFailed has when notice was last given of instances of a container that have failed.
var bucketFailed = bucket("notice_failed") // container id → time.Time

// failureNotices is how long after a notice of failed instances the next one of the same container is given.
const failureNotices = 24 * time.Hour

// noticeFailure gives notice of a container that should run, doesn't, and is not started again. Of one whose instances
// fail, one notice a day is enough.
func (in *Instance) noticeFailure(tx *Tx, at time.Time) error {
	if tx.FeatureLevel() < Release090 || in.Trial || !slices.Contains(startLike, in.Status.Action) {
		return nil
	}
	if checked, err := in.onTrial(tx); err != nil || checked {
		return err
	}
	if in.InPool() {
		last, _, err := get[time.Time](tx, bucketFailed, []byte(in.Container))
		if err != nil || at.Sub(last) < failureNotices {
			return err
		}
		if err := tx.put(bucketFailed, []byte(in.Container), at); err != nil {
			return err
		}
	}
	n := in.notice(NoticeAppFailed, msg.Stored(in.Status.Reason, in.Status.ReasonMsg), at)
	n.Retries = in.Status.Retries
	if in.Spec.SeatsPerInstance() > 0 && tx.FeatureLevel() >= ReleaseA3110a68 {
		user, err := tx.VisitorOf(in)
		if err != nil {
			return err
		}
		n.Instance, n.Visitor = in.ID, user.Name
	}
	if in.Hangs() {
		reason := cmp.Or(msg.Stored(n.Reason, n.ReasonMsg),
			tx.storedText("The app is running but does not respond at its heartbeat URL."))
		n.Reason, n.ReasonMsg = reason.String(), reason
	}
	return tx.notifyProject(n)
}

// notice begins a notice about the container.
func (in *Instance) notice(kind NoticeKind, reason msg.Text, at time.Time) Notice {
	return Notice{At: at, Kind: kind, Project: in.Project, Container: in.Container, About: in.Spec.Title,
		Reason: reason.String(), ReasonMsg: reason}
}

// maxAppsNamed is how many apps the notice of a drained host names.
const maxAppsNamed = 20

// noticeDrain gives notice to each project whose apps leave the node.
func (n *Node) noticeDrain(tx *Tx, at time.Time) error {
	placed, err := tx.InstancesOn(n.ID)
	if err != nil {
		return err
	}
	var notices []Notice // by project, in the order of the first container
	named := make(map[string]bool)
	for i := range placed {
		c := &placed[i]
		if !c.Status.Active() || c.Status.State == Paused && !c.Status.Pending() || named[c.Container] {
			continue // it stays
		}
		named[c.Container] = true
		of := slices.IndexFunc(notices, func(one Notice) bool { return one.Project == c.Project })
		if of < 0 {
			of = len(notices)
			notices = append(notices, Notice{
				At:      at,
				Kind:    NoticeHostDrained,
				Project: c.Project,
				About:   n.Name,
				Until:   n.DrainBy,
			})
		}
		if one := &notices[of]; len(one.Apps) < maxAppsNamed {
			one.Apps = append(one.Apps, c.Spec.Title)
		} else {
			one.MoreApps++
		}
	}
	for _, one := range notices {
		if err := tx.notifyProject(one); err != nil {
			return err
		}
	}
	return nil
}
