package sizes

import (
	"context"
	"maps"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// listEvery is how soon a volume is found that nothing has announced.
	listEvery = 2 * time.Minute
	// idleEvery is how soon a change is found that was made outside Kiosc.
	idleEvery = 24 * time.Hour
	idlePause = 5 * time.Millisecond
)

// measureIdle measures the volumes that no app uses, one at a time, until ctx ends.
func (m *Meter) measureIdle(ctx context.Context, p probe) {
	for ctx.Err() == nil {
		listed := time.Now()
		for _, t := range m.listVolumes(ctx) {
			if ctx.Err() != nil || time.Since(listed) > listEvery {
				break
			}
			m.mu.Lock()
			due := !t.busy && (t.triedAt.IsZero() || time.Since(t.triedAt) >= idleEvery)
			t.busy = t.busy || due
			m.mu.Unlock()
			if due {
				began := time.Now()
				m.measure(ctx, p, t)
				_ = backoff.Sleep(ctx, max(restFactor*time.Since(began), idlePause))
			}
		}
		_ = backoff.Sleep(ctx, listEvery-time.Since(listed))
	}
}

// listVolumes makes the targets equal to Docker's list, and returns them.
func (m *Meter) listVolumes(ctx context.Context) (targets []*target) {
	list, err := m.engine.Volumes(ctx)
	if err != nil {
		m.logger.Debug("listing volumes for measuring", "error", err)
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	exists := make(map[wire.VolumeRef]bool, len(list.Volumes))
	for _, ref := range list.Volumes {
		if exists[ref] = true; m.volumes[ref] == nil {
			m.volumes[ref] = &target{volume: ref}
		}
		targets = append(targets, m.volumes[ref])
	}
	maps.DeleteFunc(m.volumes, func(ref wire.VolumeRef, t *target) bool {
		return !exists[ref] && len(t.users) == 0 && !t.stale
	})
	return targets
}
