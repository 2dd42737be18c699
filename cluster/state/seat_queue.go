package state

import (
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
)

var bucketQueue = bucket("queue") // container id, user id → waiting

// waiting is a visitor for whom no instance had room yet.
type waiting struct {
	Since, Seen time.Time
	Values      string `cbor:",omitempty"` // see valuesDigest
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
	// OtherValues means that the queue entry is for other parameter values than those passed to TurnFor.
	OtherValues bool
}

// TurnOf returns a user's position in the queue. It leaves Free unset, which depends on parameter values.
func (tx *Tx) TurnOf(c *Container, user string, at time.Time) (Turn, error) {
	mine, ahead, err := tx.queueBefore(c.ID, user, at)
	return Turn{Ahead: len(ahead), Seen: mine.Seen}, err
}

// TurnFor returns the turn of a user who has no seat and wants one with these parameter values.
func (tx *Tx) TurnFor(c *Container, user string, values map[string]string, at time.Time) (Turn, error) {
	mine, ahead, queueErr := tx.queueBefore(c.ID, user, at)
	t := Turn{Ahead: len(ahead), Seen: mine.Seen}
	// The queue of earlier levels knows no parameter values.
	if tx.FeatureLevel() < ReleaseA3110a68 {
		_, taken, err := tx.seatsTaken(c.ID, at)
		t.Free = taken+t.Ahead < c.Spec.InstanceLimit()*c.Spec.SeatsPerInstance()
		return t, errors.Join(queueErr, err)
	}
	r, err := tx.roomFor(c, user, at)
	digest := valuesDigest(values)
	t.Free, t.OtherValues = r.take(digest), !t.Seen.IsZero() && mine.Values != digest
	return t, errors.Join(queueErr, err)
}

// queueBefore returns a user's entry, or the zero value, and the entries ahead of it in order.
func (tx *Tx) queueBefore(container, user string, at time.Time) (mine waiting, ahead []waiting, err error) {
	if mine, _, err = get[waiting](tx, bucketQueue, key(container, user)); err != nil {
		return mine, nil, err
	}
	if !mine.waits(at) {
		mine = waiting{}
	}
	prefix := key(container, "")
	err = each(tx, bucketQueue, prefix, func(k []byte, other waiting) bool {
		earlier := mine.Seen.IsZero() || other.Since.Before(mine.Since) ||
			other.Since.Equal(mine.Since) && string(k[len(prefix):]) < user
		if other.waits(at) && earlier && string(k[len(prefix):]) != user {
			ahead = append(ahead, other)
		}
		return true
	})
	slices.SortStableFunc(ahead, func(a, b waiting) int { return a.Since.Compare(b.Since) })
	return mine, ahead, err
}

// waits compares times of several managers, whose clocks may differ by less than the patience.
func (w *waiting) waits(at time.Time) bool { return at.Sub(w.Seen) < QueuePatience }

// InstanceAwaited keeps a visitor's place among those who wait for a seat in an instance of a container. It counts for
// QueuePatience.
type InstanceAwaited struct {
	Container string
	User      string // id
	At        time.Time
	// Values are the parameter values that the user waits for.
	Values map[string]string `cbor:",omitempty"`
}

func (c *InstanceAwaited) needs() FeatureLevel {
	if len(c.Values) > 0 {
		return ReleaseA3110a68
	}
	return 0
}

func (c *InstanceAwaited) apply(tx *Tx) (any, error) {
	of, ok, err := tx.Container(c.Container)
	if err != nil || !ok || of.Spec.SeatsPerInstance() == 0 {
		return nil, orNotFound(err, "The app does not exist, or does not assign users to instances.")
	}
	if err := tx.dropQueue(of.ID, func(w waiting) bool { return !w.waits(c.At) }); err != nil {
		return nil, err
	}
	own, seated, err := tx.InstanceOf(of.ID, c.User)
	if err != nil || tx.FeatureLevel() >= ReleaseA3110a68 && seated && own.Live() && maps.Equal(own.Values, c.Values) {
		return nil, err // another tab has taken the seat meanwhile
	}
	at := key(of.ID, c.User)
	mine, there, err := get[waiting](tx, bucketQueue, at)
	if err != nil {
		return nil, err
	}
	if !there {
		if tx.count(bucketQueue, key(of.ID, ""), maxQueue) >= maxQueue {
			return nil, fault.New(fault.Conflict, "This app is at capacity and its queue is full. Try again later.")
		}
		mine.Since = c.At
	}
	mine.Seen, mine.Values = c.At, valuesDigest(c.Values)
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
