package state

import (
	"errors"
	"strings"
	"time"

	"kiosc/cluster/spec"
)

var bucketPools = bucket("members") // container id, instance id → nothing

// PoolOf returns a container's instances other than the primary one, ordered by ID.
func (tx *Tx) PoolOf(container string) ([]Instance, error) {
	return tx.indexedInstances(bucketPools, key(container, ""))
}

// newInstance returns an instance of the current revision. The user is optional.
func (c *Container) newInstance(tx *Tx, id, user string, at time.Time) Instance {
	in := Instance{
		ID:        id,
		Container: c.ID,
		Project:   c.Project,
		Revision:  c.Revision,
		Spec:      c.Spec,
		Secrets:   c.Secrets,
		Visitor:   user,
		CreatedAt: at,
		Round:     c.Round,
		Status:    Status{State: Initial, Used: c.Status.Used, Pinned: c.Status.Pinned},
	}
	// After "Update image", instances resolve the name again until the first one has decided the image.
	in.Status.NewImage = tx.FeatureLevel() >= ReleaseA3110a68 && c.Status.NewImage && c.Status.Used.ID == "" &&
		c.Status.Used.Name == c.Spec.Image()
	in.Spec.Volumes = nil
	for _, v := range c.Spec.Volumes {
		v.Name = strings.ReplaceAll(v.Name, spec.UserPlaceholder, user)
		in.Spec.Volumes = append(in.Spec.Volumes, v)
	}
	return in
}

// startInPool starts or restarts an instance, which may be new. If a rule forbids that, it writes nothing.
func (in *Instance) startInPool(tx *Tx, user, via string, at time.Time) error {
	if tx.PendingCount() >= MaxPending {
		return errTooManyPending
	}
	before, action, text := in.used(), Start, "Start"
	if in.Status.underWay() {
		action, text = Restart, "Restart"
	}
	in.goal(action, user, at)
	in.Status.Retries = 0
	err := errors.Join(tx.checkStart(in.Container, in.Project, &in.Spec, &in.Status, in.Visitor), in.admit(tx, before))
	if err != nil {
		return err
	}
	return errors.Join(tx.putRaw(bucketPools, key(in.Container, in.ID), []byte{}),
		in.log(tx, actionLine(withVia(text, via), user, at)), in.save(tx))
}

func (c *Container) status() *Status { return &c.Status }

func (c *Container) goal(a Action, user string, at time.Time) { c.Status.goal(a, user, at) }

func (c *Container) supports(a Action) bool { return a != Pause && a != Unpause }

func (c *Container) used() Used { return Used{} }

func (c *Container) unplaced() bool { return false }

// execute passes the container's action to its pool. A start or a restart replaces all instances.
func (c *Container) execute(tx *Tx, newImage bool) error {
	switch {
	case newImage && tx.FeatureLevel() >= ReleaseA3110a68 && c.Status.Used.Name == c.Spec.Image():
		c.Status.Used.ID = "" // the digest shows that there is a registry to pull from
	case newImage || c.Spec.PullPolicy == spec.PullAlways:
		c.Status.Used = UsedImage{}
	}
	user, at := c.Status.ActionUser, c.Status.ActionAt
	switch c.Status.Action {
	case Delete:
		return errors.Join(c.endInstances(tx, user, at), c.removeIfUnused(tx, at))
	case Stop:
		return errors.Join(c.endInstances(tx, user, at), c.settle(tx, Exited, at), tx.reconcile(c.ID, at))
	}
	return errors.Join(c.scaler().restart(tx), c.save(tx), tx.reconcile(c.ID, at))
}

func (c *Container) discard(tx *Tx, user string, at time.Time) error {
	if c.Status.deleting() {
		if tx.FeatureLevel() < ReleaseA3110a68 {
			return nil
		}
		return c.endInstances(tx, user, at) // retries those whose removal has failed
	}
	c.Status.goal(Delete, user, at)
	return errors.Join(c.endInstances(tx, user, at), c.removeIfUnused(tx, at))
}

// open notes that a container with instances is open to visitors.
func (c *Container) open(tx *Tx, user, via string, at time.Time) error {
	if c.Status.State == Running {
		return nil
	}
	c.Status.goal(Start, user, at)
	return errors.Join(c.settle(tx, Running, at),
		c.log(tx, LogEntry{Time: at, Level: Info, User: user, Process: ProcessAction, Text: withVia("Start", via)}))
}

// settle ends an action that no Docker host has anything to do for.
func (c *Container) settle(tx *Tx, now State, at time.Time) error {
	c.become(now, at)
	c.Status.DoneGeneration = c.Status.Generation
	return errors.Join(endAction(tx, c, EventOK, at), c.save(tx))
}

// become notes what the instances of a container amount to.
func (c *Container) become(now State, at time.Time) {
	if c.Status.State != now {
		c.Status.State, c.Status.StatusAt, c.Status.RunningSince = now, at, time.Time{}
	}
	if now == Running && c.Status.RunningSince.IsZero() {
		c.Status.RunningSince = at
	}
}

// endInstances has the instances removed from their Docker hosts.
func (c *Container) endInstances(tx *Tx, user string, at time.Time) error {
	all, err := tx.PoolOf(c.ID)
	for i := range all {
		err = errors.Join(err, all[i].discard(tx, user, at))
	}
	return err
}

// removeIfUnused removes a container that is being deleted once it has no instance any more.
func (c *Container) removeIfUnused(tx *Tx, at time.Time) error {
	// Below level 5, an instance of a former pool can outlive its container.
	if c.Primary != nil && tx.FeatureLevel() >= Level5 {
		return nil // its Docker host has yet to remove the primary instance
	}
	if tx.count(bucketPools, key(c.ID, ""), 1) > 0 {
		return c.save(tx)
	}
	return errors.Join(endAction(tx, c, EventOK, at), c.remove(tx))
}

// removeFormerInstances deletes what remains of a former pool. The hosts already have their orders.
func (c *Container) removeFormerInstances(tx *Tx) error {
	// Below level 5, they outlive the container; see removeOrphanedInstances.
	if tx.FeatureLevel() < Level5 {
		return nil
	}
	all, err := tx.PoolOf(c.ID)
	for i := range all {
		err = errors.Join(err, all[i].remove(tx))
	}
	return err
}
