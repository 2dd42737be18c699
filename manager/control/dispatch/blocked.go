package dispatch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// blockedRepeat is the time after which an instance's attempt to reach the same destination is recorded again.
	blockedRepeat = 5 * time.Minute
	// Per blockedWindow, an instance adds at most so many lines to its log, and destinations to its project's list.
	blockedWindow       = time.Minute
	maxBlockedLines     = 10
	maxBlockedPerWindow = 30
	// maxBlockedInstances limits the instances whose attempts are remembered. Those of others are only counted.
	maxBlockedInstances = 4096
	// networkReportsEvery is the interval at which blocked attempts and host addresses are committed.
	networkReportsEvery = 500 * time.Millisecond
)

const suppressedLine = "More connections were blocked, but are not logged because there are too many."

// blockedAttempts thins out the attempts that agents report, and holds them until they are committed. A new leader
// starts with empty limits.
type blockedAttempts struct {
	mu sync.Mutex
	of map[string]*blockedInstance
}

type blockedInstance struct {
	source blockedSource
	seen   map[egress.Destination]time.Time
	window time.Time // its start
	count  int       // of the destinations in the window
	// The attempts have waited for a commit since queued, which is zero if there are none.
	attempts state.BlockedAttempts
	queued   time.Time
}

// blockedSource is the origin of an attempt. After a restart or a policy change, a destination is news again.
type blockedSource struct {
	project, node, policy string
	generation            uint64
}

// noteBlocked takes the valid attempts of a LeaseAck. It never waits for a commit.
func (s *orderStream) noteBlocked(list []wire.Blocked) error {
	if len(list) == 0 {
		return nil
	}
	scarce := s.d.cfg.Scarce != nil && s.d.cfg.Scarce()
	var valid []blockedAttempt
	defer func() { s.lead.blocked.add(valid) }()
	return s.d.store.View(func(tx *state.Tx) error {
		sources := make(map[string]*blockedSource)
		policies := make(map[string]egress.Policy)
		for _, b := range list {
			if !b.Destination.Valid() {
				continue
			}
			source, known := sources[b.Instance]
			if !known {
				var err error
				if source, policies[b.Instance], err = sourceOf(tx, b.Instance, s.node); err != nil {
					return err
				}
				sources[b.Instance] = source
			}
			if source == nil {
				continue
			}
			s.d.counts.block(b.Destination, max(1, b.Count))
			// A report can arrive after a user has allowed its destination.
			if tx.FeatureLevel() >= state.ReleaseA3110a68 && !scarce && !policies[b.Instance].Allows(b.Destination) {
				valid = append(valid, blockedAttempt{b.Instance, *source, b.Destination})
			}
		}
		return nil
	})
}

// sourceOf returns nil unless the instance is on the node.
func sourceOf(tx *state.Tx, instance, node string) (*blockedSource, egress.Policy, error) {
	in, ok, err := tx.Instance(instance)
	if err != nil || !ok || in.Node != node {
		return nil, egress.Policy{}, err
	}
	policy, err := tx.EgressOf(in.Project)
	return &blockedSource{in.Project, node, policy.String(), in.Status.Generation}, policy, err
}

type blockedAttempt struct {
	instance    string
	source      blockedSource
	destination egress.Destination
}

// add takes a whole report, so that a concurrent commit cannot split it into two commands.
func (all *blockedAttempts) add(report []blockedAttempt) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, one := range report {
		all.addLocked(one.instance, one.source, one.destination)
	}
}

func (all *blockedAttempts) addLocked(instance string, source blockedSource, d egress.Destination) {
	b := all.of[instance]
	if b == nil {
		if len(all.of) >= maxBlockedInstances {
			return
		}
		b = &blockedInstance{}
		all.of[instance] = b
	}
	if b.source != source {
		b.source, b.seen = source, make(map[egress.Destination]time.Time)
	}
	if b.attempts.Project != source.project || b.attempts.Node != source.node {
		b.attempts = state.BlockedAttempts{Instance: instance, Project: source.project, Node: source.node}
	}
	b.add(d, time.Now())
}

func (b *blockedInstance) add(d egress.Destination, now time.Time) {
	if now.Sub(b.window) >= blockedWindow {
		b.window, b.count = now, 0
		maps.DeleteFunc(b.seen, func(_ egress.Destination, at time.Time) bool { return now.Sub(at) >= blockedRepeat })
	}
	a := &b.attempts
	if now.Sub(b.seen[d]) < blockedRepeat || max(b.count, len(a.Destinations)) >= maxBlockedPerWindow {
		return
	}
	b.seen[d], a.Destinations = now, append(a.Destinations, d)
	switch b.count++; {
	case b.count <= maxBlockedLines:
		a.Lines = append(a.Lines, d.LogLine().String())
	case b.count == maxBlockedLines+1:
		a.Lines = append(a.Lines, suppressedLine)
	}
	if b.queued.IsZero() {
		b.queued = now
	}
}

// take returns the attempts for one command, those that have waited longest first, and forgets quiet instances.
func (all *blockedAttempts) take() (batch []state.BlockedAttempts) {
	all.mu.Lock()
	defer all.mu.Unlock()
	var waiting []*blockedInstance
	for id, b := range all.of {
		if !b.queued.IsZero() {
			waiting = append(waiting, b)
		} else if time.Since(b.window) >= blockedWindow+blockedRepeat {
			delete(all.of, id)
		}
	}
	slices.SortFunc(waiting, func(a, b *blockedInstance) int { return a.queued.Compare(b.queued) })
	room := state.MaxBlockedAttempts
	for _, b := range waiting {
		if room -= max(1, len(b.attempts.Destinations)); room < 0 {
			break
		}
		batch = append(batch, b.attempts)
		b.attempts.Destinations, b.attempts.Lines, b.queued = nil, nil, time.Time{}
	}
	return batch
}

// storeBlocked does not repeat a command that fails, because it may have been committed.
func (l *leadership) storeBlocked(ctx context.Context) (err error) {
	if batch := l.blocked.take(); len(batch) > 0 {
		_, err = l.d.node.Propose(ctx, &state.EgressBlocked{Attempts: batch, At: time.Now().UTC()})
	}
	return err
}

// storeNetworkReports commits what agents have reported until ctx ends, so that no order stream waits for it.
func (l *leadership) storeNetworkReports(ctx context.Context) {
	tick := time.NewTicker(networkReportsEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if err := l.storeAddresses(ctx); err != nil && ctx.Err() == nil {
			l.d.logger.Warn("cannot store the addresses of Docker hosts; retrying", "error", err)
		}
		if err := l.storeBlocked(ctx); err != nil && ctx.Err() == nil {
			l.d.logger.Warn("cannot store blocked connections", "error", err)
		}
	}
}
