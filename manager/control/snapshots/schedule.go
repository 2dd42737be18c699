package snapshots

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const (
	// scanEvery is the longest time between two scans, and minScanGap the shortest.
	scanEvery  = 30 * time.Second
	minScanGap = 500 * time.Millisecond
	// stopDelay lets a restart, move or deletion follow a stop before the volume is read.
	stopDelay = 5 * time.Second
	// minGap separates the snapshots of an app that keeps stopping, and is the first delay after a failure.
	minGap = time.Minute
	// firstDelay is how long a new or replaced volume is in use before its first snapshot.
	firstDelay = 5 * time.Minute
)

// candidate is a volume that may have changed since its recovery point.
type candidate struct {
	record state.SnapshotRepository // without an ID if the volume has none
	source state.SnapshotSource
	inUse  bool
	urgent state.SnapshotReason // why it needs a snapshot even without a schedule; empty if it does not
	due    time.Time
}

// sighting is the condition in which the scheduler has seen a candidate since some time.
type sighting struct {
	volume state.VolumeRef
	epoch  uint64
	inUse  bool
}

// schedule starts the automatic snapshots until the leadership ends.
func (l *leadership) schedule() {
	changed, stop := l.store.Watch(state.TopicSnapshots, state.TopicContainers, state.TopicTransfers,
		state.TopicContentStore)
	defer stop()
	var seen map[sighting]time.Time
	for l.ctx.Err() == nil {
		began := time.Now()
		next := began.Add(scanEvery)
		switched := errors.Join(l.switchFinalSnapshots(), l.switchHosts())
		next, final := l.startFinalSnapshots(next)
		candidates, err := l.candidates(l.cfg.Content.ScheduledSnapshots())
		seen = l.setDue(candidates, seen)
		next = l.startDue(candidates, next)
		if err = errors.Join(switched, final, err); err != nil && l.ctx.Err() == nil {
			l.cfg.Logger.Warn("snapshots cannot be scheduled", "error", err)
		}
		// Scanning takes at most a twentieth of the time.
		_ = backoff.Sleep(l.ctx, max(minScanGap, min(20*time.Since(began), scanEvery)))
		select {
		case <-time.After(time.Until(next)):
		case <-changed:
		case <-l.wake:
		case <-l.ctx.Done():
		}
	}
}

// unchanged reports whether the recovery point still has the content of a volume that is not in use.
func unchanged(r *state.SnapshotRepository, source state.SnapshotSource) bool {
	return r.RecoveryPoint.ID != "" && !r.Changed && r.RecoveryPoint.Epoch == source.Epoch
}

func volumesInUse(tx *state.Tx) (map[state.VolumeRef]bool, error) {
	inUse := make(map[state.VolumeRef]bool)
	return inUse, tx.EachInstance(func(in state.Instance) bool {
		for _, v := range in.Spec.Volumes {
			r := state.VolumeRef{Project: in.Project, Name: v.Name}
			inUse[r] = inUse[r] || in.MayWrite()
		}
		return true
	})
}

// candidates returns the volumes that need a snapshot. Without a schedule, these are only the urgent ones.
func (l *leadership) candidates(scheduled bool) (list []candidate, err error) {
	err = l.store.View(func(tx *state.Tx) error {
		volumes, err := tx.ExistingVolumes()
		volumes = slices.DeleteFunc(volumes, func(v state.Volume) bool {
			return !scheduled && !v.AwaitsSnapshot && v.Repository == ""
		})
		if err != nil || len(volumes) == 0 || tx.FeatureLevel() < state.ReleaseA3110a68 {
			return err
		}
		inUse, err := volumesInUse(tx)
		if err != nil {
			return err
		}
		for _, v := range volumes {
			c := candidate{inUse: inUse[v.VolumeRef]}
			if c.record, _, err = tx.SnapshotRepository(v.VolumeRef, v.Repository); err != nil {
				return err
			}
			c.record.Volume = v.VolumeRef
			switch {
			case c.record.Repair == state.RepairSnapshot || c.record.Repair == state.RepairDeferred:
				c.urgent = state.SnapshotRepair
			case v.AwaitsSnapshot:
				c.urgent = state.SnapshotRestored
			case !scheduled:
				continue
			}
			if c.source, err = tx.SnapshotSource(&c.record); errors.As(err, new(*fault.Error)) {
				continue
			} else if err != nil {
				return err
			}
			if !c.record.Substitute && (c.inUse || c.urgent == state.SnapshotRepair || !unchanged(&c.record, c.source)) {
				list = append(list, c)
			}
		}
		return nil
	})
	return list, err
}

// setDue sets the due times, and returns the sightings for the next scan.
func (l *leadership) setDue(candidates []candidate, before map[sighting]time.Time) map[sighting]time.Time {
	now, interval := time.Now(), l.settings().Interval
	seen := make(map[sighting]time.Time, len(candidates))
	for i := range candidates {
		c := &candidates[i]
		at := sighting{c.record.Volume, c.source.Epoch, c.inUse}
		since, known := before[at]
		if !known {
			since = now
		}
		seen[at] = since
		c.due = c.dueAt(since, now, interval)
	}
	return seen
}

// dueAt returns the time of the next snapshot, given since when the volume has been in use or idle.
func (c *candidate) dueAt(since, now time.Time, interval time.Duration) time.Time {
	latest, failure := c.record.RecoveryPoint, c.record.Failure
	due := since.Add(min(stopDelay, interval))
	notBefore := func(from time.Time, wait time.Duration) {
		if at := from.Add(min(wait, interval)); at.After(due) && !from.After(now) { // the clock may have been set back
			due = at
		}
	}
	switch {
	case c.urgent != "":
		due = since
	case !c.inUse && latest.Reason == state.SnapshotStopped:
		notBefore(latest.Time, minGap)
	case !c.inUse:
	case latest.Epoch != c.source.Epoch || unchanged(&c.record, c.source) && latest.Time.Add(interval).Before(since):
		notBefore(since, firstDelay)
	default:
		notBefore(latest.Time, interval)
	}
	if failure.Count > 0 {
		notBefore(failure.At, backoff.Policy{First: minGap, Max: minGap << 10, Factor: 4}.Delay(failure.Count))
	}
	return due
}

// startDue starts the snapshots that have waited longest. It returns the next due time, or next if that is earlier.
func (l *leadership) startDue(candidates []candidate, next time.Time) time.Time {
	slices.SortFunc(candidates, func(a, b candidate) int { return a.due.Compare(b.due) })
	usable := make(map[string]bool)
	for _, c := range candidates {
		if time.Now().Before(c.due) {
			if c.due.Before(next) {
				next = c.due
			}
			break
		}
		node := c.source.Node
		if _, known := usable[node]; !known {
			usable[node] = l.reachable(node) && l.OffOn(node) == nil
		}
		if !usable[node] || !l.mayStart(&c) || l.ensureRecord(l.ctx, &c.record) != nil {
			continue
		}
		reason := state.SnapshotScheduled
		if c.urgent != "" {
			reason = c.urgent
		} else if !c.inUse && (c.record.RecoveryPoint.Epoch == c.source.Epoch || c.record.RecoveryPoint.ID == "") {
			reason = state.SnapshotStopped
		}
		l.start(&c, func(ctx context.Context) {
			now, err := l.usageOf(&c.record)
			if err == nil && now.record.RecoveryPoint.ID == c.record.RecoveryPoint.ID &&
				now.record.Failure.Count == c.record.Failure.Count { // or else another attempt has ended since the scan
				l.backOff(c.record.ID, l.takeClaimed(ctx, &c.record, reason))
			}
		})
	}
	return next
}

func (l *leadership) reachable(node string) bool {
	reachable, shuttingDown := l.cfg.Hosts.Reachable(node)
	return reachable && !shuttingDown
}

// backOff delays the next attempt after a failure, even if Raft could not record it. A cancellation skips an interval.
func (l *leadership) backOff(repository string, failure error) {
	now, delay := time.Now(), l.settings().Interval
	if !errors.Is(failure, state.ErrOperationCanceled) {
		delay = min(minGap, delay)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.retryAt, func(_ string, at time.Time) bool { return now.After(at) })
	if failure != nil {
		l.retryAt[repository] = now.Add(delay)
	}
}

// mayStart is checked before a volume gets a repository, so that one scan does not create thousands.
func (l *leadership) mayStart(c *candidate) bool {
	release, err := l.automatic.Try(slotKeys(&c.record, c.source)...)
	if err != nil {
		return false
	}
	release()
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().After(l.retryAt[c.record.ID])
}

// start runs f in the background if a slot and the claim are available.
func (l *leadership) start(c *candidate, f func(context.Context)) {
	release, err := l.automatic.Try(slotKeys(&c.record, c.source)...)
	if err != nil {
		return
	}
	run, _ := l.try(l.ctx, claim{purpose: forSchedule, repository: c.record.ID})
	if run == nil {
		release()
		return
	}
	go run(func(ctx context.Context) error { // Lead waits for the claim
		defer release() // before the end of the claim wakes the scheduler
		f(ctx)
		return nil
	})
}
