package snapshots

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/state"
)

const (
	// maxEpochs limits the snapshots that are kept because the volume was replaced after them.
	maxEpochs = 10
	// maxLosses limits those that are kept because most files were lost after them.
	maxLosses = 10
	// keepSafety keeps a series of overwritten files from displacing the first safety snapshot.
	keepSafety = 24 * time.Hour
	// keepDamaged gives administrators time to restore the store from a copy.
	keepDamaged = 14 * 24 * time.Hour
)

// Expired returns the IDs of the snapshots that retention drops. list is ordered newest first.
//
// Damaged snapshots displace no others, and expire only once a readable one is newer. The newest complete snapshot is
// always kept, and so are the largest ones that precede a sudden loss.
func (s Settings) Expired(list []state.Snapshot, now time.Time) (ids []string) {
	var readable, beforeLoss []state.Snapshot
	for _, one := range list {
		if !one.Damaged() {
			readable = append(readable, one)
		} else if len(readable) > 0 && now.Sub(one.DamagedAt) >= keepDamaged {
			ids = append(ids, one.ID)
		}
		if !one.Damaged() && now.Sub(one.LossAt) < state.KeepBeforeLoss {
			beforeLoss = append(beforeLoss, one)
		}
	}
	slices.SortStableFunc(beforeLoss, func(a, b state.Snapshot) int { return cmp.Compare(b.Files, a.Files) })
	spared := beforeLoss[:min(len(beforeLoss), maxLosses)]
	if i := slices.IndexFunc(readable, func(one state.Snapshot) bool {
		return !one.Incomplete() && one.Reason != state.SnapshotSafety
	}); i >= 0 {
		spared = append(spared, readable[i])
	}
	return append(ids, slices.DeleteFunc(s.tooOld(readable, now), func(id string) bool {
		return slices.ContainsFunc(spared, func(one state.Snapshot) bool { return one.ID == id })
	})...)
}

// tooOld applies the site's rules.
//
// As in restic, the rules count the hours, days and weeks that have a snapshot, so an idle volume loses none. The last
// snapshot before a restore, import or replacement is kept as long as a deleted volume's. Safety snapshots hold
// discarded files, so they displace no others.
func (s Settings) tooOld(list []state.Snapshot, now time.Time) (ids []string) {
	periods := []struct {
		length time.Duration
		left   int
		last   time.Time
	}{
		{length: time.Hour, left: s.KeepHourly},
		{length: 24 * time.Hour, left: s.KeepDaily},
		{length: 7 * 24 * time.Hour, left: s.KeepWeekly},
	}
	recent, epochs := make(map[state.SnapshotReason]int), 0
	for i, one := range list {
		kind := one.Reason
		if kind != state.SnapshotManual && kind != state.SnapshotSafety {
			kind = state.SnapshotScheduled
		}
		recent[kind]++
		keep := i == 0 || recent[kind] <= s.KeepLast || kind == state.SnapshotSafety && now.Sub(one.Time) < keepSafety
		for j := range periods {
			p := &periods[j]
			if kind != state.SnapshotSafety && p.left > 0 && !p.last.Equal(one.Time.Truncate(p.length)) {
				p.left, p.last, keep = p.left-1, one.Time.Truncate(p.length), true
			}
		}
		if i > 0 && list[i-1].Epoch != one.Epoch && now.Sub(list[i-1].Time) < s.KeepDeleted && epochs < maxEpochs {
			epochs, keep = epochs+1, true
		}
		if !keep {
			ids = append(ids, one.ID)
		}
	}
	return ids
}

// expire applies retention to the records of a repository. It spares recovery points, however old.
func (l *leadership) expire(ctx context.Context, repo *repository) error {
	if !l.cfg.ClockRight() {
		return nil
	}
	c := state.SnapshotsMaintained{Volume: repo.volume, Repository: repo.id, At: time.Now().UTC()}
	settings := l.settings()
	err := l.store.View(func(tx *state.Tx) error {
		if t, err := tx.TransferOf(repo.volume); err != nil || t.Active() && t.Kind == state.TransferRestore {
			return err
		}
		r, _, err := tx.SnapshotRepository(repo.volume, repo.id)
		if err != nil {
			return err
		}
		list, err := tx.SnapshotsIn(repo.id)
		spared, unreadable := tx.BorrowedSnapshots(&r)
		if r.DeletedAt.IsZero() || c.At.Sub(r.DeletedAt) < settings.KeepDeleted {
			c.Expired, spared = settings.Expired(list, c.At), append(spared, r.RecoveryPoint.ID)
		} else {
			for _, s := range list {
				c.Expired = append(c.Expired, s.ID)
			}
		}
		c.Expired = slices.DeleteFunc(c.Expired, func(id string) bool { return slices.Contains(spared, id) })
		return errors.Join(err, unreadable)
	})
	if err == nil && len(c.Expired) > 0 {
		_, err = l.cfg.Node.Propose(ctx, &c)
	}
	return err
}
