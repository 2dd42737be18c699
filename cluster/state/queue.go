package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
)

var bucketQueue = bucket("queue") // container id, user id → waiting

// waiting is a visitor for whom no instance had room yet.
type waiting struct {
	Since, Seen time.Time
}

const (
	// QueuePatience is how long a visitor counts as waiting who doesn't ask again: who has closed the page holds up
	// nobody for longer.
	QueuePatience = 30 * time.Second
	// maxQueue bounds who waits for one container.
	maxQueue = 1000
)

// Turn is where a visitor without a seat stands.
type Turn struct {
	// Free says that there is a place, and that nobody who waits was there earlier.
	Free bool
	// Ahead is how many visitors wait who were there earlier.
	Ahead int
	// Seen is when the visitor last asked; zero for who doesn't wait.
	Seen time.Time
}

// TurnOf tells where a visitor stands who has no seat in an instance of a container.
func (tx *Tx) TurnOf(c *Container, user string, at time.Time) (t Turn, err error) {
	mine, _, err := get[waiting](tx, bucketQueue, key(c.ID, user))
	if err != nil {
		return t, err
	}
	if mine.waits(at) {
		t.Seen = mine.Seen
	}
	prefix := key(c.ID, "")
	err = each(tx, bucketQueue, prefix, func(k []byte, other waiting) bool {
		earlier := t.Seen.IsZero() || other.Since.Before(mine.Since) ||
			other.Since.Equal(mine.Since) && string(k[len(prefix):]) < user
		if other.waits(at) && earlier && string(k[len(prefix):]) != user {
			t.Ahead++
		}
		return true
	})
	_, taken, takenErr := tx.seatsTaken(c.ID, at)
	t.Free = taken+t.Ahead < c.InstanceLimit()*c.SeatsPerInstance()
	return t, errors.Join(err, takenErr)
}

// waits compares times of several managers, whose clocks may differ by less than the patience.
func (w *waiting) waits(at time.Time) bool { return at.Sub(w.Seen) < QueuePatience }

// InstanceAwaited keeps a visitor's place among those who wait for a seat in an instance of a container. It counts for
// QueuePatience.
type InstanceAwaited struct {
	Container string
	User      string // id
	At        time.Time
}

func (c *InstanceAwaited) apply(tx *Tx) (any, error) {
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok || of.SeatsPerInstance() == 0 {
		return nil, orNotFound(err, "There is no such container, or its visitors have no seats in instances.")
	}
	if err := tx.dropQueue(of.ID, func(w waiting) bool { return !w.waits(c.At) }); err != nil {
		return nil, err
	}
	at := key(of.ID, c.User)
	mine, there, err := get[waiting](tx, bucketQueue, at)
	if err != nil {
		return nil, err
	}
	if !there {
		if tx.count(bucketQueue, key(of.ID, ""), maxQueue) >= maxQueue {
			return nil, fault.New(fault.Conflict, "All places of this app are taken, and too many people wait for one. "+
				"Try again later.")
		}
		mine.Since = c.At
	}
	mine.Seen = c.At
	return nil, tx.put(bucketQueue, at, mine)
}

// dropQueue removes those who wait for a container and for whom gone says so.
func (tx *Tx) dropQueue(container string, gone func(waiting) bool) error {
	var keys [][]byte
	err := each(tx, bucketQueue, key(container, ""), func(k []byte, w waiting) bool {
		if gone(w) {
			keys = append(keys, slices.Clone(k))
		}
		return true
	})
	for _, k := range keys {
		err = errors.Join(err, tx.delete(bucketQueue, k))
	}
	return err
}
