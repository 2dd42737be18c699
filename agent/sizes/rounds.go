package sizes

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// checkEvery is how often the free space is read, which is cheap. A change brings the next round forward.
	checkEvery  = time.Second
	activeEvery = 30 * time.Second
	// roundWait is how long a round waits for its measurements. Slower ones count in a later round.
	roundWait = 3 * time.Second
	// Measurements that last took longer than slowAfter have their own workers, so they cannot delay the others.
	slowAfter   = time.Second
	fastWorkers = 4
	slowWorkers = 2
)

// rounds measures everything that apps can write to.
type rounds struct {
	*Meter
	probe   probe
	running *sync.WaitGroup

	fast, slow chan struct{} // semaphores
	episodes   [2]episode
	last       []engine.Space // before the last round
	began      bool
	// rescue is set from finding a filler until it has stopped.
	rescue bool
}

func (r *rounds) run(ctx context.Context) {
	r.fast, r.slow = make(chan struct{}, fastWorkers), make(chan struct{}, slowWorkers)
	_, _ = r.engine.Disks(ctx) // makes Spaces work in the first round, from which growth counts
	var due time.Time
	for again := true; ctx.Err() == nil; _ = backoff.Sleep(ctx, checkEvery) {
		spaces, _ := r.engine.Spaces() // none for a Docker Engine on another machine
		if len(spaces) > 0 {
			if err := r.reserve.refill(ctx, spaces[0]); err != nil {
				r.logger.Warn("reserving disk space", "error", err)
			}
		}
		select {
		case <-r.poked:
		default:
			if !again && time.Now().Before(due) && !r.changed(spaces) {
				continue
			}
		}
		began := time.Now()
		again = !r.round(ctx, spaces) || r.rescue
		due = time.Now().Add(activeEvery)
		// The pause ends early if the disk is about to fill up.
		for end := time.Now().Add(restFactor*time.Since(began) - checkEvery); time.Now().Before(end) &&
			ctx.Err() == nil && !r.isLow(); {
			_ = backoff.Sleep(ctx, min(checkEvery, time.Until(end)))
		}
	}
}

func (m *Meter) isLow() bool {
	spaces, _ := m.engine.Spaces()
	return slices.ContainsFunc(spaces, func(s engine.Space) bool { return s.Free < lowMark(s) })
}

// changed reports whether enough has been written or deleted since the last round to measure again.
func (r *rounds) changed(spaces []engine.Space) bool {
	return !slices.EqualFunc(r.last, spaces, func(last, now engine.Space) bool {
		return max(now.Used-last.Used, last.Used-now.Used) < min(max(now.Free/2000, 1<<20), 32<<20)
	})
}

// round reports whether all measurements are current.
func (r *rounds) round(ctx context.Context, before []engine.Space) (complete bool) {
	r.mu.Lock()
	defer close(r.next)
	r.next = make(chan struct{})
	r.mu.Unlock()
	if err := r.follow(ctx); err != nil {
		r.logger.Debug("listing Docker containers for measuring", "error", err)
		return true
	}
	r.last = before
	started, complete := r.pick()
	done := make(chan struct{}, len(started))
	for t, lane := range started {
		r.running.Go(func() {
			lane <- struct{}{} // once ctx has ended, every measurement returns immediately
			r.measure(ctx, r.probe, t)
			<-lane
			done <- struct{}{}
		})
	}
	waiting, cancel := context.WithTimeout(ctx, roundWait)
	defer cancel()
	for range started {
		select {
		case <-done:
		case <-waiting.Done():
			complete = false
		}
	}
	after, _ := r.engine.Spaces()
	if len(after) == len(before) && r.review(before, after, complete) {
		r.MakeRoom(ctx) // for the neighbors, which could not write either
	}
	return complete
}

// pick marks the targets to measure as busy, and returns them with their semaphores.
func (r *rounds) pick() (picked map[*target]chan struct{}, complete bool) {
	rest := time.Duration(restFactor)
	if r.isLow() {
		rest = 1
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	picked, complete = make(map[*target]chan struct{}), true
	for _, t := range r.targets() {
		switch {
		case len(t.users) == 0 && !t.stale:
		case t.busy || t.cost > slowAfter && time.Since(t.triedAt) < rest*t.cost:
			complete = complete && rest > 1 && !t.stale // otherwise the next regular round suffices
		case t.cost > slowAfter:
			t.busy, picked[t] = true, r.slow
		default:
			t.busy, picked[t] = true, r.fast
		}
	}
	return picked, complete
}

// follow updates the targets for the Docker containers that exist now.
func (r *rounds) follow(ctx context.Context) error {
	containers, err := r.engine.DiskUsers(ctx)
	if err != nil {
		return err
	}
	fresh := r.freshVolumes(ctx, containers)
	r.mu.Lock()
	defer r.mu.Unlock()
	users, exists := make(map[*target][]wire.DiskUser), make(map[string]bool)
	for _, c := range containers {
		added := r.layers[c.DockerID] == nil
		if exists[c.DockerID] = true; added {
			r.layers[c.DockerID] = &target{layer: &c, stale: true, based: r.began}
		}
		written := []*target{r.layers[c.DockerID]}
		for _, ref := range c.Volumes {
			if r.volumes[ref] == nil {
				r.volumes[ref] = &target{volume: ref}
			}
			t := r.volumes[ref]
			t.stale, t.based = t.stale || added, t.based || fresh[ref]
			written = append(written, t)
		}
		for _, t := range written {
			if c.Running {
				users[t] = append(users[t], c.DiskUser)
			}
		}
	}
	maps.DeleteFunc(r.layers, func(id string, _ *target) bool { return !exists[id] })
	for _, t := range r.targets() {
		t.users, t.stale = users[t], t.stale || !slices.Equal(t.users, users[t])
	}
	r.began = true
	return nil
}

// freshVolumes returns the volumes that were created empty for new Docker containers. All of their size is growth,
// unlike that of a volume that was moved here or has not been measured yet.
func (r *rounds) freshVolumes(ctx context.Context, containers []engine.DiskUser) map[wire.VolumeRef]bool {
	fresh := make(map[wire.VolumeRef]bool)
	for _, c := range containers {
		for _, ref := range c.Volumes {
			r.mu.Lock()
			unknown := r.began && r.layers[c.DockerID] == nil && (r.volumes[ref] == nil || !r.volumes[ref].based)
			r.mu.Unlock()
			if unknown {
				creator, _ := r.engine.VolumeCreator(ctx, ref)
				fresh[ref] = fresh[ref] || creator == c.Name
			}
		}
	}
	return fresh
}

// review blames the targets that are filling a disk. It reports whether the last of them has just stopped.
func (r *rounds) review(before, after []engine.Space, complete bool) (stopped bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	targets := r.targets()
	low := slices.ContainsFunc(after, func(s engine.Space) bool { return s.Free < lowMark(s) })
	for disk := range after {
		parts := []int{disk}
		if len(after) == 1 {
			parts = []int{0, 1}
		}
		growth := make([]int64, len(targets))
		for i, t := range targets {
			for _, part := range parts {
				growth[i] += t.size[part] - t.base[part]
			}
		}
		fillers, again := r.episodes[disk].review(before[disk], after[disk], growth, complete)
		for _, i := range fillers {
			t := targets[i]
			r.logger.Warn("an app is filling the disk", "volume", t.volume.Name, "users", t.sample.Users)
			t.blamed, r.rescue = append([]wire.DiskUser{}, t.sample.Users...), true
			r.publish(t)
		}
		for _, t := range targets {
			for _, part := range parts {
				if again {
					t.base[part] = t.size[part]
				}
			}
		}
	}
	writing := false
	for _, t := range targets {
		if !low {
			t.blamed = nil
		}
		if low != r.low { // the leader lifts its restrictions when the disk has recovered
			r.publish(t)
		}
		writing = writing || t.blamed != nil && len(t.users) > 0
	}
	stopped = r.rescue && !writing
	r.low, r.rescue = low, r.rescue && writing
	return stopped
}
