package snapshots

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// finalPatience is how long AwaitFinal waits.
const finalPatience = 20 * time.Second

// finalDelay returns the wait after a number of failed final snapshots.
func (l *leadership) finalDelay(failures int) time.Duration {
	return backoff.Policy{First: 10 * time.Second, Max: min(15*time.Minute, l.settings().Interval)}.Delay(failures)
}

// switchFinalSnapshots records whether deleted volumes get a final snapshot. They do unless the site keeps none, or has
// never been set up for snapshots: there, no deletion could ever complete. A store that merely fails changes nothing.
func (l *leadership) switchFinalSnapshots() error {
	_, noRestic := findRestic()
	absent := noRestic != nil || l.cfg.Content.Unconfigured()
	var c *state.FinalSnapshotsSet
	err := l.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.Level7 {
			return nil
		}
		off := l.KeepDeleted() == 0 || absent && !tx.HasAnySnapshot()
		if off != tx.FinalSnapshotsOff() {
			c = &state.FinalSnapshotsSet{Off: off}
		}
		return nil
	})
	if err == nil && c != nil {
		_, err = l.cfg.Node.Propose(l.ctx, c)
	}
	return err
}

// switchHosts records which Docker hosts cannot take snapshots. A host that is silent keeps its last record.
func (l *leadership) switchHosts() error {
	if l.cfg.CapableHosts == nil {
		return nil
	}
	hosts := l.cfg.CapableHosts()
	var changes []*state.HostSnapshotsSet
	err := l.store.View(func(tx *state.Tx) error {
		for node, capable := range hosts {
			if tx.FeatureLevel() >= state.Level7 && capable == tx.HostSnapshotsOff(node) {
				changes = append(changes, &state.HostSnapshotsSet{Node: node, Off: !capable})
			}
		}
		return nil
	})
	for _, c := range changes {
		if err == nil {
			_, err = l.cfg.Node.Propose(l.ctx, c)
		}
	}
	return err
}

// startFinalSnapshots handles the deletions that wait for a snapshot. It returns the time of the next retry, or next if
// that is earlier.
func (l *leadership) startFinalSnapshots(next time.Time) (time.Time, error) {
	var held []state.VolumeDeletion
	err := l.store.View(func(tx *state.Tx) (err error) {
		held, err = tx.HeldVolumeDeletions()
		return err
	})
	for _, d := range held {
		u, unreadable := l.usageOf(&state.SnapshotRepository{ID: d.Repository, Volume: d.Volume})
		switch due := l.finalDue(&u.record); {
		case errors.Is(unreadable, errErased) || l.KeepDeleted() == 0 ||
			unreadable == nil && u.saved():
			err = errors.Join(err, l.releaseDeletion(d))
		case unreadable != nil:
			err = errors.Join(err, unreadable)
		case d.Unconfirmed: // a volume that was never created must not count as a failure
		case time.Now().Before(due):
			if due.Before(next) {
				next = due
			}
		case l.reachable(d.Node) || l.isDown(d.Node): // a host that is reconnecting is no failure yet
			l.start(&candidate{record: u.record, source: u.source}, func(ctx context.Context) {
				l.takeFinal(ctx, d, u.record.Failure.Count)
			})
		}
	}
	return next, err
}

// saved reports whether the recovery point has all files of a deleted volume.
func (u *usage) saved() bool {
	return unchanged(&u.record, u.source) && !u.record.RecoveryPoint.Incomplete() && !u.record.Unprotected() &&
		!u.record.IndexIsStale()
}

// finalDue returns the earliest time for the next attempt.
func (l *leadership) finalDue(r *state.SnapshotRepository) time.Time {
	l.mu.Lock()
	due := l.finalAt[r.ID].at
	l.mu.Unlock()
	if f := r.Failure; f.Count > 0 && !f.At.After(time.Now()) { // the clock may have been set back
		if at := f.At.Add(l.finalDelay(f.Count)); at.After(due) {
			return at
		}
	}
	return due
}

func (l *leadership) isDown(node string) (down bool) {
	_ = l.store.View(func(tx *state.Tx) error { // the next scan looks again
		n, _, err := tx.Node(node)
		down = n.Health == state.Down
		return err
	})
	return down
}

// takeFinal makes one attempt, unless another has ended since the scan that saw so many failures. Only a snapshot that
// is recorded releases the files; a cancellation counts as a failure.
func (l *leadership) takeFinal(ctx context.Context, d state.VolumeDeletion, failures int) {
	r := state.SnapshotRepository{ID: d.Repository, Volume: d.Volume}
	before, err := l.usageOf(&r)
	if err != nil || before.record.Failure.Count != failures || before.saved() {
		return
	}
	_, _ = l.cfg.Content.Await(ctx) // OffOn reports the error
	if !l.reachable(d.Node) {
		err = fault.New(fault.Unavailable, msg.New("%s is down.", l.store.NodeName(d.Node)))
	} else if err = l.OffOn(d.Node); err == nil {
		err = l.takeClaimed(ctx, &r, state.SnapshotFinal)
	}
	if err == nil {
		err = l.releaseDeletion(d)
		l.delayFinal(r.ID, err)
		return
	}
	l.delayFinal(r.ID, err)
	if now, gone := l.usageOf(&r); gone == nil && now.record.Failure.Count == failures { // take records only some
		_ = l.noteFailure(ctx, &r, before.source, userError(err))
	}
}

// finalRetry is the time of the next attempt, and the number of failures that led to it.
type finalRetry struct {
	at       time.Time
	failures int
}

// delayFinal spaces the attempts even if Raft does not record their failures, as below feature level 7.
func (l *leadership) delayFinal(repository string, failure error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, failures := time.Now(), l.finalAt[repository].failures+1
	maps.DeleteFunc(l.finalAt, func(id string, r finalRetry) bool {
		return id == repository || now.Sub(r.at) > jobTimeout // until then, an attempt may be running
	})
	if failure != nil {
		l.finalAt[repository] = finalRetry{now.Add(l.finalDelay(failures)), failures}
	}
}

func (l *leadership) releaseDeletion(d state.VolumeDeletion) error {
	_, err := l.cfg.Node.Propose(l.ctx, &state.VolumeDeletionReleased{Node: d.Node, ID: d.ID, Repository: d.Repository})
	return err
}

// AwaitFinal waits a few seconds for the final snapshots of the deleted volumes with this name, unless they fail. The
// caller reads the outcome from the state.
func (c *Controller) AwaitFinal(ctx context.Context, v state.VolumeRef) {
	changed, stop := c.store.Watch(state.TopicSnapshots)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, finalPatience)
	defer cancel()
	for {
		var running bool
		err := c.store.View(func(tx *state.Tx) error {
			held, err := tx.HeldVolumeDeletions()
			running = slices.ContainsFunc(held, func(d state.VolumeDeletion) bool {
				if d.Volume != v {
					return false
				}
				failure, unreadable := tx.FinalSnapshotFailure(d.Node, v)
				return unreadable == nil && failure.Count == 0
			})
			return err
		})
		if err != nil || !running {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
