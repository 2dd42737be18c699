package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/spec"
)

// scaler implements an instance mode for one container. Except in reconcile, the caller saves the container.
type scaler interface {
	// enter and leave begin and end the mode, while the container is inactive.
	enter(tx *Tx) error
	leave(tx *Tx, user string, at time.Time) error
	// update passes the current revision to the instances, which restart or continue with it.
	update(tx *Tx, restart bool) error
	// restart replaces the instances for the container's action.
	restart(tx *Tx) error
	// adoptImage reports whether the image that an instance has just started with becomes that of the container.
	adoptImage(in *Instance) bool
	plan(level FeatureLevel, pool []Instance) plan
	reconcile(tx *Tx, at time.Time) error
	route(tx *Tx, user string) (in Instance, ok bool, err error)
	// peers returns the instances that can serve each other's requests.
	peers(tx *Tx) ([]Instance, error)
	units(tx *Tx) ([]Unit, error)
}

func (c *Container) scaler() scaler { return scalerOf(c, &c.Spec) }

func scalerOf(c *Container, s *spec.Spec) scaler {
	switch s.Mode() {
	case "":
		return single{c}
	case spec.Shared:
		return replicas{pooled{c}}
	case spec.PerUser:
		return perUser{onDemand{pooled{c}}}
	}
	return seated{onDemand{pooled{c}}}
}

// InstanceFor returns the instance that a user's requests go to, if there is one. It may not be running.
func (tx *Tx) InstanceFor(c *Container, user string) (in Instance, ok bool, err error) {
	return c.scaler().route(tx, user)
}

// Unit is a workload that idle timeouts and lifetimes apply to as a whole.
type Unit struct {
	Workload
	Instances []Instance
	// End is the action for an idle or expired unit. After Delete, a returning visitor gets a new one.
	End Action
	// IdleTimeout applies in addition to InactivityDays, unless it is 0.
	IdleTimeout time.Duration
	// KeptReady exempts the unit from idle timeouts, because MinInstances requires it.
	KeptReady bool
}

func newUnit(w Workload, end Action, instances ...Instance) Unit {
	return Unit{Workload: w, Instances: instances, End: end,
		IdleTimeout: time.Duration(w.Spec().InactivityMinutes) * time.Minute}
}

// units omits those of a pending deployment, which is never idle.
func (c *Container) units(tx *Tx) ([]Unit, error) {
	units, err := c.scaler().units(tx)
	return slices.DeleteFunc(units, func(u Unit) bool {
		return u.Instance.Trial || !u.InPool() && c.Deployment.Outcome == OutcomePending
	}), err
}

// EachUnit calls f for every unit, ordered by container, until f returns false.
func (tx *Tx) EachUnit(f func(Unit) bool) error {
	var unreadable error
	err := tx.EachContainer(func(c Container) bool {
		var units []Unit
		units, unreadable = c.units(tx)
		return unreadable == nil && !slices.ContainsFunc(units, func(u Unit) bool { return !f(u) })
	})
	return errors.Join(err, unreadable)
}

// single runs a container as its primary instance.
type single struct{ *Container }

func (c single) enter(tx *Tx) error {
	in, _, err := tx.layout().addressed(c.ID)
	in.ID, in.Container, in.Project, in.CreatedAt = c.ID, c.ID, c.Project, c.CreatedAt
	in.Round, in.Placement = c.Round, c.LastPlacement
	c.Primary, c.LastPlacement = &in, 0
	c.follow()
	return err
}

// leave makes the Docker container an orphan, which its host removes.
func (c single) leave(tx *Tx, _ string, _ time.Time) error {
	in := c.Primary
	in.unplace()
	c.Primary, c.LastPlacement = nil, in.Placement
	return errors.Join(in.save(tx), tx.deleteInstance(in.ID))
}

func (c single) follow() {
	in := c.Primary
	in.Revision, in.Spec, in.Secrets, in.Status = c.Revision, c.Spec, c.Secrets, c.Status
}

func (c single) update(tx *Tx, restart bool) error {
	before := c.Primary.used()
	if c.follow(); restart {
		c.Primary.ReportSeq = 0
		return c.Primary.admit(tx, before)
	}
	return tx.checkQuota(c.Project, before, c.Primary.used())
}

func (c single) restart(tx *Tx) error { return c.update(tx, true) }

func (c single) adoptImage(in *Instance) bool {
	if in.ID != c.ID {
		return false // it remains from a former pool
	}
	c.Primary, c.Status = in, in.Status
	return true
}

func (single) plan(FeatureLevel, []Instance) plan { return plan{} }

func (single) reconcile(*Tx, time.Time) error { return nil }

func (c single) route(tx *Tx, _ string) (Instance, bool, error) {
	if c.StandIn != "" {
		if in, ok, err := tx.Instance(c.StandIn); err != nil || ok && in.takesRequests() {
			return in, ok, err
		}
	}
	return *c.Primary, true, nil
}

func (single) peers(*Tx) ([]Instance, error) { return nil, nil }

func (c single) units(*Tx) ([]Unit, error) {
	return []Unit{newUnit(c.Workload(), Stop, *c.Primary)}, nil
}

// pooled is the common part of the modes with a pool.
type pooled struct{ *Container }

func (pooled) enter(*Tx) error { return nil }

// leave removes failed instances, whose retries would otherwise run in the new mode.
func (c pooled) leave(tx *Tx, user string, at time.Time) error {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return nil
	}
	return c.endInstances(tx, user, at)
}

func (c pooled) update(tx *Tx, restart bool) error {
	if !restart {
		return tx.layout().updatePool(c.Container)
	}
	c.Status.NewImage = false
	c.Round++
	return nil
}

// adoptImage lets the first instance of a round decide the image of the others.
func (c pooled) adoptImage(in *Instance) bool {
	decided := c.Status.Used.resolves(&c.Spec) && (c.Status.Pinned.ID == "" || c.Status.Pinned.same(c.Status.Used))
	if decided || in.Round != c.Round || !in.Status.Used.resolves(&c.Spec) {
		return false
	}
	c.Status.Used = in.Status.Used
	return true
}
