package lifecycle

import (
	"context"
	"time"

	"kiosc/cluster/state"
)

// startReviewed keeps published versions with a review link running. A start by a reviewer would reveal the visit.
// Versions that should run but have failed are left to the retries and to the scheduled check.
func (c *Controller) startReviewed(ctx context.Context, now time.Time) error {
	asleep, err := collect(c, (*state.Tx).EachUnit, func(tx *state.Tx, one *state.Unit) (bool, error) {
		if one.InPool() || one.Status().Pending() || one.Status().Active() || one.Status().Expected() == state.Running {
			return false, nil
		}
		if kept, err := keptForReview(tx, one, now); err != nil || !kept {
			return false, err
		}
		project, _, err := tx.Project(one.Project)
		return project.Access == nil || !project.Access.Blocked, err
	})
	for i := 0; i < len(asleep) && err == nil; i++ {
		_, _, err = c.request(ctx, ofUnit(&asleep[i]), actionRequest{
			action: state.Start,
			why:    "The version is being started because it has an active review link.",
			event:  "container_review",
			tale:   "start app {container} because it has an active review link",
		})
	}
	return err
}

func keptForReview(tx *state.Tx, one *state.Unit, now time.Time) (bool, error) {
	if !one.Container.Published() {
		return false, nil
	}
	return tx.InReview(one.Container.ID, now)
}

// endAbandonedChecks stops the versions that a former leader has started for a check, even if no further check runs.
func (c *Controller) endAbandonedChecks(ctx context.Context, now time.Time) error {
	var ids []string
	err := c.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		ids, err = tx.AbandonedTrials(now)
		return err
	})
	for i := 0; i < len(ids) && err == nil; i++ {
		_, err = c.cfg.Node.Propose(ctx, state.CheckInterrupted(ids[i], now))
	}
	return err
}
