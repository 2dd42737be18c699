package dispatch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// claimTimeout limits the wait for the agents' responses to a claim.
	claimTimeout = 2 * time.Second
	// doubtfulFor keeps a claim whose stop has an unknown outcome. By then, it is committed or this leader is gone.
	doubtfulFor = time.Minute
)

// claims are the suspended instances of a host that its agent must not resume; see wire.Lease.Stopping.
type claims struct {
	mu    sync.Mutex
	of    map[string]*claim // by instance
	asked map[string]*claim // by the lease with the number seq
	seq   uint64
	// changed has a value if a lease is due early.
	changed chan struct{}
}

type claim struct {
	granted chan bool
	// until is zero while the stop is being decided. After it, the claim lasts only while the stop is pending.
	until time.Time
}

// StopSuspended calls stop only if the agents confirm that all instances of a unit are still suspended, and guarantee
// that they stay so. The state alone cannot tell, because agents resume an app first and report that later. stop
// proposes the command, and reports whether it took effect.
func (d *Dispatcher) StopSuspended(ctx context.Context, u *state.Unit,
	stop func() (bool, error)) (done bool, err error) {
	var hold time.Duration
	var granted []chan bool
	for _, in := range u.Instances {
		if d.isDown(in.Node) {
			continue // its lease has expired, so it has no visitors
		}
		s := d.streamOf(in.Node)
		if s == nil || !s.isReady() {
			return false, nil
		}
		c := s.claims.add(in.ID)
		if c == nil {
			return false, nil
		}
		defer func() { s.claims.decide(c, hold) }()
		granted = append(granted, c.granted)
	}
	waiting, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	for _, response := range granted {
		select {
		case ok := <-response:
			if !ok {
				return false, nil
			}
		case <-waiting.Done():
			return false, ctx.Err()
		}
	}
	done, err = stop()
	if code := fault.CodeOf(err); err != nil && code != fault.Conflict && code != fault.TooMany {
		hold = doubtfulFor
	}
	return done, err
}

func (d *Dispatcher) isDown(node string) (down bool) {
	err := d.store.View(func(tx *state.Tx) error {
		n, known, err := tx.Node(node)
		down = !known || n.Health == state.Down
		return err
	})
	return down && err == nil
}

// add returns nil if the instance is already claimed.
func (cs *claims) add(instance string) *claim {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.of[instance] != nil {
		return nil
	}
	cs.of[instance] = &claim{granted: make(chan bool, 1)}
	offer(cs.changed, struct{}{})
	return cs.of[instance]
}

func (cs *claims) decide(c *claim, hold time.Duration) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.until = time.Now().Add(hold)
	offer(cs.changed, struct{}{})
}

// list returns the claims for a lease. It reads the state under the lock, so that has the outcome of each decision.
func (cs *claims) list(store *state.Store, seq uint64) (instances []string, _ error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	err := store.View(func(tx *state.Tx) error {
		for id, c := range cs.of {
			in, _, err := tx.Instance(id)
			if err != nil {
				return err
			}
			stopping := in.Status.Pending() && !in.Status.Active()
			if !c.until.IsZero() && !time.Now().Before(c.until) && !stopping {
				delete(cs.of, id)
			}
		}
		return nil
	})
	cs.seq, cs.asked = seq, maps.Clone(cs.of)
	return slices.Sorted(maps.Keys(cs.of)), err
}

// answer passes on an agent's response. An older agent ignores claims and refuses none, so only the state decides.
func (cs *claims) answer(ack *wire.LeaseAck) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if ack.Seq == cs.seq {
		for id, c := range cs.asked {
			offer(c.granted, !slices.Contains(ack.Resumed, id))
		}
	}
}

// offer sends a value unless the channel is full.
func offer[T any](to chan<- T, v T) {
	select {
	case to <- v:
	default:
	}
}
