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

const notResponding msg.Text = "The app is running but does not respond at its heartbeat URL."

// noticeFailure gives notice of a container that should run, doesn't, and is not started again. Of one whose instances
// fail, one notice a day is enough. Watchers get it if it is the first of an outage.
func (in *Instance) noticeFailure(tx *Tx, at time.Time) error {
	if tx.FeatureLevel() < Release090 || in.Trial || !slices.Contains(startLike, in.Status.Action) {
		return nil
	}
	if checked, err := in.onTrial(tx); err != nil || checked {
		return err
	}
	watchers, err := in.countFailure(tx, at)
	if err != nil {
		return err
	}
	repeated := false
	if in.InPool() {
		last, _, err := get[time.Time](tx, bucketFailed, []byte(in.Container))
		if repeated = at.Sub(last) < failureNotices; err == nil && !repeated {
			err = tx.put(bucketFailed, []byte(in.Container), at)
		}
		if err != nil || repeated && len(watchers) == 0 {
			return err
		}
	}
	n := in.notice(NoticeAppFailed, msg.Stored(in.Status.Reason, in.Status.ReasonMsg), at)
	n.Retries, n.Watched = in.Status.Retries, len(watchers) > 0
	if in.Spec.SeatsPerInstance() > 0 && tx.FeatureLevel() >= ReleaseA3110a68 {
		user, err := tx.VisitorOf(in)
		if err != nil {
			return err
		}
		n.Instance, n.Visitor = in.ID, user.Name
	}
	if in.Hangs() {
		reason := cmp.Or(msg.Stored(n.Reason, n.ReasonMsg), tx.storedText(notResponding))
		n.Reason, n.ReasonMsg = reason.String(), reason
	}
	if repeated {
		return tx.notify(n, watchers)
	}
	return tx.notifyProject(n, watchers...)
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
