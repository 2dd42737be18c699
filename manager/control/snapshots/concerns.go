package snapshots

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

const nodesPage = "/kioscadmin/overview/nodes"

// Concerns reports failing snapshots and damaged repositories to administrators, each with the most recent case.
func (c *Controller) Concerns() (list []site.Concern, err error) {
	var failing, damaged int
	var failure, damage state.SnapshotRepository
	err = c.store.View(func(tx *state.Tx) error {
		all, err := tx.SnapshotRepositories()
		for _, r := range all {
			if r.Damage != "" {
				if damaged++; r.PrunedAt.After(damage.PrunedAt) {
					damage = r
				}
			}
			if r.Failure.Count >= state.FailingSnapshots && r.DeletedAt.IsZero() {
				if failing++; r.Failure.At.After(failure.Failure.At) {
					failure = r
				}
			}
		}
		return err
	})
	if failing > 0 {
		text := msg.New("Volumes whose snapshots keep failing: %d. The last one was %s. %s", failing, label(&failure),
			msg.Stored(failure.Failure.Reason, failure.Failure.ReasonMsg))
		list = append(list, site.Concern{Key: "snapshots failing", Text: text, Page: nodesPage})
	}
	if damaged > 0 {
		text := msg.New("Volumes with damaged snapshots: %d. The last one was %s. %s", damaged, label(&damage),
			damage.Damage)
		list = append(list, site.Concern{Key: "snapshots damaged", Text: text, Page: nodesPage})
	}
	return list, err
}

func label(r *state.SnapshotRepository) string { return r.ProjectTitle + " / " + r.Volume.Name }
