package snapshots

import (
	"errors"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

const (
	nodesPage   = "/kioscadmin/overview/nodes"
	volumesPage = "/kioscadmin/overview/volumes"
)

// Concerns reports failing snapshots and damaged repositories to administrators, each with one case.
func (c *Controller) Concerns() (list []site.Concern, err error) {
	var failing, damaged, kept int
	var failure, damage, deletion state.SnapshotRepository
	err = c.store.View(func(tx *state.Tx) error {
		all, err := tx.SnapshotRepositories()
		held, unreadable := tx.HeldRepositories()
		for _, r := range all {
			if held[r.ID] && r.Failure.Count > 0 {
				if kept++; r.Failure.At.After(deletion.Failure.At) {
					deletion = r
				}
				continue
			}
			if r.Damage != "" {
				if damaged++; damaged == 1 || r.Unprotected() {
					damage = r
				}
			}
			if r.Failure.Count >= state.FailingSnapshots && r.DeletedAt.IsZero() {
				if failing++; r.Failure.At.After(failure.Failure.At) {
					failure = r
				}
			}
		}
		return errors.Join(err, unreadable)
	})
	if kept > 0 {
		text := msg.New("Deleted volumes whose files are kept because their final snapshots fail: %d. The last one "+
			"was %s. %s", kept, deletion.Label(), msg.Stored(deletion.Failure.Reason, deletion.Failure.ReasonMsg))
		list = append(list, site.Concern{Key: "final snapshots failing", Text: text, Page: volumesPage})
	}
	if failing > 0 {
		text := msg.New("Volumes whose snapshots keep failing: %d. The last one was %s. %s", failing, failure.Label(),
			msg.Stored(failure.Failure.Reason, failure.Failure.ReasonMsg))
		list = append(list, site.Concern{Key: "snapshots failing", Text: text, Page: nodesPage})
	}
	if damaged > 0 {
		text := msg.New("Volumes with damaged snapshots: %d. One of them is %s. %s", damaged, damage.Label(),
			damage.Damage)
		list = append(list, site.Concern{Key: "snapshots damaged", Text: text, Page: volumesPage})
	}
	return list, err
}
