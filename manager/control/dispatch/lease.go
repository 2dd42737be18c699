package dispatch

import (
	"context"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// MinGrace keeps the grace period well above the times in which a lost connection is noticed.
const MinGrace = 5 * time.Second

// leaseEvery is the time between the leases of one host.
func leaseEvery(grace time.Duration) time.Duration { return min(grace/6, 5*time.Second) }

// leaseOf is how long a lease lasts. It is less than the grace period, so that it has run out when the host counts as
// down, also where its clock is a little slower than the leader's.
func leaseOf(grace time.Duration) time.Duration { return grace * 9 / 10 }

// maxLeaseAcks bounds the answers to leases that wait. A host answers each lease once, and gets no other before.
const maxLeaseAcks = 16

// passAck passes on the number of a lease that was answered, or 0 for an inventory, and never waits: where the channel
// is full, its reader ends with the stream.
func passAck(acks chan<- uint64, seq uint64) {
	select {
	case acks <- seq:
	default:
	}
}

// sendLeases sends the first lease after the host's inventory, and each next one some time after the one before was
// answered, or sooner if its claims change.
func (s *orderStream) sendLeases(ctx context.Context, acks <-chan uint64) {
	var seq, last uint64
	var until time.Time // of lease seq, as the host counts it
	due := time.NewTimer(time.Hour)
	defer due.Stop()
	for {
		var early <-chan struct{}
		if seq > 0 && seq == last {
			early = s.claims.changed
		}
		select {
		case <-early:
			due.Reset(0)
		case got := <-acks:
			switch {
			case got == 0 && seq == 0 && s.isReady():
				due.Reset(0)
			case got == seq && got != last:
				last = got
				s.setLease(until)
				due.Reset(leaseEvery(s.d.grace()))
			}
		case <-due.C:
			seq++
			duration := leaseOf(s.d.grace())
			until = time.Now().Add(duration)
			lease := &wire.Lease{Seq: seq, Duration: duration}
			err := s.d.store.View(func(tx *state.Tx) (err error) {
				lease.Suspend, err = tx.SuspendTimes(s.node)
				return err
			})
			if err == nil {
				lease.Stopping, err = s.claims.list(s.d.store, seq)
			}
			if err == nil && seq == 1 {
				lease.Private, err = s.privateInstances()
			}
			if err != nil || s.write(lease) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
