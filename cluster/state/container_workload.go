package state

import (
	"errors"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// Workload is what an ID in a URL or in an action refers to: a whole container, or one instance of a pool. It is never
// stored.
type Workload struct {
	ID, Project string
	CreatedAt   time.Time
	// Revision is the number of the revision that Spec returns, or 0 below feature level 6.
	Revision uint64

	Container Container
	// Instance is the instance with this ID. It is the zero value for a container with a pool.
	Instance Instance
}

// Workload returns the container as a whole.
func (c *Container) Workload() Workload {
	w := Workload{c.ID, c.Project, c.CreatedAt, c.Revision, *c, Instance{}}
	if c.Primary != nil {
		w.Instance = *c.Primary
	}
	return w
}

// WorkloadOf returns one of the container's instances.
func (c *Container) WorkloadOf(in *Instance) Workload {
	return Workload{in.ID, in.Project, in.CreatedAt, in.Revision, *c, *in}
}

// Spec returns the settings of the workload's revision. The result points into w. During a deployment, the primary
// instance can run another revision than its container has.
func (w *Workload) Spec() *spec.Spec {
	if w.InPool() || w.Revision != w.Container.Revision {
		return &w.Instance.Spec
	}
	return &w.Container.Spec
}

// Status returns the status that actions on the workload change. The result points into w.
func (w *Workload) Status() *Status { return w.target().status() }

// Workload returns the container or the instance with an ID.
func (tx *Tx) Workload(id string) (w Workload, ok bool, err error) {
	c, ok, err := tx.Container(id)
	if err != nil || ok {
		return c.Workload(), ok, err
	}
	in, ok, err := tx.Instance(id)
	if err != nil || !ok {
		return w, false, err
	}
	c, _, err = tx.Container(in.Container)
	c.ID = in.Container // below level 5, an instance can outlive its container
	return c.WorkloadOf(&in), true, err
}

// InPool reports whether the workload is one instance of a pool.
func (w *Workload) InPool() bool { return w.ID != w.Container.ID }

// IsPool reports whether the workload is a container with a pool.
func (w *Workload) IsPool() bool { return w.Instance.ID == "" }

// PublishedVersion returns the version that the workload is. It is nil for an app, and for an instance of a pool.
func (w *Workload) PublishedVersion() *Version {
	if w.InPool() {
		return nil
	}
	return w.Container.Version
}

// Asleep reports whether the workload is a published version that waits for its next visitor.
func (w *Workload) Asleep() bool { return w.PublishedVersion() != nil && w.Container.Asleep() }

// Allowed reports whether the action can be requested now.
func (w *Workload) Allowed(a Action) bool {
	return w.target().supports(a) && w.Status().allows(a) &&
		(a != Pause || w.Container.StandIn == "" && !w.Container.Deployment.Trying())
}

// AwaitsTrial reports whether users must wait for a deployment before they can request the action. Kiosc's own retries
// of the previous revision need not.
func (w *Workload) AwaitsTrial(a Action) bool {
	return !w.InPool() && w.Container.Deployment.Trying() && a != Stop && a != Delete
}

func (tx *Tx) allowed(w *Workload, a Action) bool {
	s := w.Status()
	// Below level 3, a failed container cannot be stopped.
	return w.Allowed(a) && (s.State != Failed || a != Stop || s.Pending() || tx.FeatureLevel() >= Level3)
}

// target executes actions. An instance passes them to its Docker host, and a container passes them to its pool.
type target interface {
	Event(id, name string, description msg.Text, at time.Time) Event
	status() *Status
	supports(Action) bool
	goal(a Action, user string, at time.Time)
	// used is the target's own share of quotas.
	used() Used
	// unplaced reports whether a stop or a deletion has nothing to wait for.
	unplaced() bool
	log(tx *Tx, entries ...LogEntry) error
	// execute saves the target and initiates its action.
	execute(tx *Tx, newImage bool) error
	// discard deletes the target, as soon as no Docker host has any part of it.
	discard(tx *Tx, user string, at time.Time) error
	remove(tx *Tx) error
}

// target returns a pointer into w.
func (w *Workload) target() target {
	if w.IsPool() {
		return &w.Container
	}
	return &w.Instance
}

// setGoal gives the target its next action, unless the site's rules or a quota forbid it.
func (w *Workload) setGoal(tx *Tx, a Action, user string, at time.Time) error {
	t := w.target()
	before := t.used()
	t.goal(a, user, at)
	if a == Start || a == Restart {
		if err := tx.checkStart(w.Container.ID, w.Project, w.Spec(), t.status(), w.Instance.Visitor); err != nil {
			return err
		}
		if !w.IsPool() {
			return w.Instance.admit(tx, before)
		}
	}
	return tx.checkQuota(w.Project, before, t.used())
}

// Visits returns the time of the last access. For an instance of a pool, it also returns the names of its visitors.
func (tx *Tx) Visits(w *Workload) (visitors []string, last time.Time, err error) {
	if !w.InPool() {
		_, last, err = tx.LastAccess(w.ID)
		return nil, last, err
	}
	visitors, err = tx.VisitorsOf(&w.Instance)
	for _, name := range visitors {
		at, unreadable := tx.LastAccessOf(w.Container.ID, name)
		if err = errors.Join(err, unreadable); at.After(last) {
			last = at
		}
	}
	return visitors, last, err
}
