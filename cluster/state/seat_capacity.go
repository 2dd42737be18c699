package state

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// room is the capacity of a pool while its queue is served in order. Its maps are keyed by valuesDigest.
type room struct {
	pool        []Instance
	perInstance int
	// slots is how many more instances the maximum allows, and missing how many must go to serve everybody so far.
	slots, missing int
	// free counts the seats that are available now, and later those of the instances that lack a slot.
	free, later map[string]int
	// promised marks the values whose seats are about to be taken.
	promised map[string]bool
}

// roomFor returns the room that the users ahead in the queue leave to this one.
func (tx *Tx) roomFor(c *Container, user string, at time.Time) (*room, error) {
	pool, poolErr := tx.PoolOf(c.ID)
	taken, _, seatErr := tx.seatsTaken(c.ID, at)
	_, ahead, queueErr := tx.queueBefore(c.ID, user, at)
	r := &room{
		pool:        pool,
		perInstance: c.Spec.SeatsPerInstance(),
		slots:       c.Spec.InstanceLimit() - len(pool),
		free:        make(map[string]int),
		later:       make(map[string]int),
		promised:    make(map[string]bool),
	}
	for _, in := range pool {
		r.slots += boolToInt(in.Trial)
		if c.admits(&in) {
			r.free[valuesDigest(in.Values)] += max(0, r.perInstance-taken[in.ID])
		}
	}
	for _, w := range ahead {
		r.take(w.Values)
	}
	return r, errors.Join(poolErr, seatErr, queueErr)
}

// take reserves a seat and reports whether it is available now.
func (r *room) take(values string) bool {
	switch {
	case r.free[values] > 0:
		r.free[values]--
		r.promised[values] = true
		return true
	case r.slots > 0:
		r.slots--
		r.free[values] = r.perInstance - 1
		return true
	case r.later[values] > 0:
		r.later[values]--
	default:
		r.slots--
		r.later[values], r.missing = r.perInstance-1, -r.slots
	}
	return false
}

// valuesDigest keeps queue entries small, whatever the size of the values. It is empty for no values.
func valuesDigest(values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		fmt.Fprintf(h, "%x=%x,", name, values[name])
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
