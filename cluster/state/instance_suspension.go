package state

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// ShownSuspended is what users see of a suspended app.
const ShownSuspended = "running (suspended)"

var bucketSuspendable = bucket("suspendable") // node id, instance id → Spec.SuspendAfter

// Suspension describes a running app that its Docker host has paused until the next connection.
type Suspension struct {
	// IdleSince is the time of its last use.
	IdleSince time.Time
	// Memory is what it occupies, in bytes.
	Memory uint64
}

// IsZero reports whether the app is not suspended.
func (s Suspension) IsZero() bool { return s.IdleSince.IsZero() }

// Suspended reports whether the app is suspended, with no action pending.
func (s *Status) Suspended() bool {
	return s.State == Running && !s.Pending() && !s.Suspension.IsZero()
}

func (in *Instance) suspendable() bool {
	return in.Node != "" && in.Spec.SuspendAfter > 0 && in.Status.Active() && !in.Trial
}

// indexSuspendable replaces old with in.
func indexSuspendable(tx *Tx, old, in *Instance) (err error) {
	if old.Node != "" && tx.raw(bucketSuspendable, key(old.Node, old.ID)) != nil {
		err = tx.delete(bucketSuspendable, key(old.Node, old.ID))
	}
	if in.suspendable() {
		err = errors.Join(err, tx.put(bucketSuspendable, key(in.Node, in.ID), in.Spec.SuspendAfter))
	}
	return err
}

// SuspendTimes returns the idle time of each instance that a Docker host may suspend.
func (tx *Tx) SuspendTimes(node string) (after map[string]time.Duration, err error) {
	prefix := key(node, "")
	after = make(map[string]time.Duration)
	err = each(tx, bucketSuspendable, prefix, func(k []byte, seconds int) bool {
		after[string(k[len(prefix):])] = time.Duration(seconds) * time.Second
		return true
	})
	return after, err
}

// noteSuspension stores a report's suspension, and logs a change.
func (in *Instance) noteSuspension(tx *Tx, r *ContainerReported) error {
	was := !in.Status.Suspension.IsZero()
	in.Status.Suspension = Suspension{}
	line := LogEntry{Time: r.Time, Level: Info, Process: ProcessTask}
	switch {
	case in.Status.State != Running:
	case !r.Suspension.IsZero():
		if in.Status.Suspension = r.Suspension; !was {
			line.Text = "The app was suspended because it is idle. The next request resumes it."
		}
	case was && r.Generation == 0:
		line.Text = "The app was resumed."
	}
	if line.Text == "" {
		return nil
	}
	return in.log(tx, line)
}

// Suspended reports whether all of the unit's instances are suspended.
func (u *Unit) Suspended() bool {
	return !u.Status().Pending() && len(u.Instances) > 0 &&
		!slices.ContainsFunc(u.Instances, func(in Instance) bool { return !in.Status.Suspended() })
}

// IdleSince returns the last use of a suspended unit.
func (u *Unit) IdleSince() (last time.Time) {
	for i := range u.Instances {
		last = latest(last, u.Instances[i].Status.Suspension.IdleSince)
	}
	return last
}

// CompareStoppable orders suspended units by what users lose if they stop: shared apps come first, then instances with
// seats, then per-user instances, each with the least recently used first.
func CompareStoppable(a, b *Unit) int {
	rank := func(u *Unit) int { return boolToInt(u.InPool()) + boolToInt(u.Instance.Visitor != "") }
	return cmp.Or(cmp.Compare(rank(a), rank(b)), a.IdleSince().Compare(b.IdleSince()), cmp.Compare(a.ID, b.ID))
}

// Stoppable returns the suspended units that have an instance on a Docker host, ordered by CompareStoppable. It omits
// those that are kept running.
func (tx *Tx) Stoppable(node string, at time.Time) (list []*Unit, _ error) {
	instances, err := tx.indexedInstances(bucketSuspendable, key(node, ""))
	if err != nil {
		return nil, err
	}
	seen := make(map[string]bool) // containers
	for i := range instances {
		id := instances[i].Container
		if !instances[i].Status.Suspended() || seen[id] {
			continue
		}
		seen[id] = true
		units, err := tx.stoppableOf(id, at)
		if err != nil {
			return nil, err
		}
		for _, u := range units {
			if slices.ContainsFunc(u.Instances, func(in Instance) bool { return in.Node == node }) {
				list = append(list, &u)
			}
		}
	}
	slices.SortFunc(list, CompareStoppable)
	return list, nil
}

func (tx *Tx) stoppableOf(container string, at time.Time) ([]Unit, error) {
	c, ok, err := tx.Container(container)
	if err != nil || !ok {
		return nil, err
	}
	if reviewed, err := tx.InReview(container, at); err != nil || reviewed {
		return nil, err
	}
	units, err := c.units(tx)
	return slices.DeleteFunc(units, func(u Unit) bool { return u.KeptReady || !u.Suspended() }), err
}

// stoppable reports whether a workload is still a unit that Stoppable returns.
func (tx *Tx) stoppable(w *Workload, at time.Time) (bool, error) {
	units, err := tx.stoppableOf(w.Container.ID, at)
	return slices.ContainsFunc(units, func(u Unit) bool { return u.ID == w.ID }), err
}
