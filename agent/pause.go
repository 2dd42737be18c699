package agent

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/transfer"
)

const (
	// pausedDir has an empty file for each frozen Docker container, so that a restarted agent can thaw it.
	pausedDir = "paused"
	// thawEvery is how often overdue pauses are ended.
	thawEvery = time.Second
)

// pauses freezes apps during snapshots. A pause ends with its snapshot, at its deadline, with any order for the
// instance, and when the agent stops or starts. If Docker fails to unpause, that is retried.
type pauses struct {
	agent *Agent
	dir   string

	// mu is held during the Docker calls, so that an order never overlaps with a freeze.
	mu     sync.Mutex
	frozen map[string][]*pause // by Docker id
	busy   map[string]int      // orders in progress, by instance
}

// pause is one snapshot's claim on the apps of a volume.
type pause struct {
	volume    transfer.Volume
	until     time.Time
	instances map[string]string // by Docker id
	ended     bool
}

func newPauses(a *Agent) *pauses {
	p := &pauses{agent: a, dir: filepath.Join(a.cfg.Dir, pausedDir), frozen: make(map[string][]*pause),
		busy: make(map[string]int)}
	left, _ := os.ReadDir(p.dir) // it exists only after a pause
	for _, file := range left {
		p.frozen[file.Name()] = nil
		a.engine.MarkFrozen(file.Name(), engine.ForSnapshot)
	}
	return p
}

// run ends overdue pauses, and all of them when ctx ends.
func (p *pauses) run(ctx context.Context) {
	tick := time.NewTicker(thawEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		p.end(func(one *pause) bool { return time.Now().After(one.until) })
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	p.end(func(*pause) bool { return true })
}

// during runs f while the apps that mount a volume are frozen, and reports whether they were throughout.
func (p *pauses) during(ctx context.Context, v transfer.Volume, limit time.Duration, f func() error) (bool, error) {
	mine := &pause{volume: v, until: time.Now().Add(limit)}
	defer p.end(func(one *pause) bool { return one == mine })
	if err := p.begin(ctx, mine); err != nil {
		p.agent.logger.Warn("an app could not be paused for a snapshot", "volume", v.Name, "error", err)
		p.end(func(one *pause) bool { return one == mine })
		return false, f()
	}
	if err := f(); err != nil {
		return false, err
	}
	writers, err := p.agent.engine.Writers(ctx, v.Project, v.Name)
	p.mu.Lock()
	defer p.mu.Unlock()
	return err == nil && !mine.ended && maps.Equal(writers, mine.instances), nil
}

func (p *pauses) begin(ctx context.Context, mine *pause) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if mine.instances, err = p.agent.engine.Writers(ctx, mine.volume.Project, mine.volume.Name); err != nil {
		return err
	}
	for _, instance := range mine.instances {
		if p.busy[instance] > 0 {
			mine.ended = true
			return nil
		}
	}
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		return err
	}
	for id := range mine.instances {
		_, already := p.frozen[id]
		if p.frozen[id] = append(p.frozen[id], mine); already {
			continue
		}
		if err := os.WriteFile(filepath.Join(p.dir, id), nil, 0o600); err != nil {
			return err
		}
		// Docker may still pause after a canceled call, when the thaw has already found nothing to do.
		if err := p.agent.engine.Freeze(context.WithoutCancel(ctx), id, engine.ForSnapshot); err != nil {
			return err
		}
	}
	return nil
}

// yield ends the pauses of an instance for an order, and prevents new ones until done is called.
func (p *pauses) yield(instance string) (done func()) {
	p.mu.Lock()
	p.busy[instance]++
	p.mu.Unlock()
	p.end(func(one *pause) bool { return slices.Contains(slices.Collect(maps.Values(one.instances)), instance) })
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.busy[instance]--; p.busy[instance] == 0 {
			delete(p.busy, instance)
		}
	}
}

// end ends the selected pauses, and thaws the Docker containers that no other pause claims.
func (p *pauses) end(selected func(*pause) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, claims := range p.frozen {
		p.frozen[id] = slices.DeleteFunc(claims, func(one *pause) bool {
			one.ended = one.ended || selected(one)
			return one.ended
		})
		if len(p.frozen[id]) > 0 {
			continue
		}
		if err := p.agent.engine.Thaw(context.Background(), id, engine.ForSnapshot); err != nil {
			p.agent.logger.Warn("an app could not be unpaused after a snapshot; retrying", "id", id, "error", err)
			continue
		}
		delete(p.frozen, id)
		_ = os.Remove(filepath.Join(p.dir, id)) // a remaining file costs one call at the next start
	}
}
