package state

import (
	"errors"
	"strings"
	"time"

	"kiosc/cluster/spec"
)

var (
	bucketInstances   = bucket("instances") // instance id → Container
	bucketInstancesOf = bucket("members")   // container id, instance id → nothing
)

// Defines tells whether the container is the definition alone, which its instances are made from. Then no Docker host
// has it: it says whether the app is open, and sums up how its replicas are.
func (c *Container) Defines() bool { return c.Of == "" && c.Mode() != "" }

// App is the id of the container that people see.
func (c *Container) App() string {
	if c.Of != "" {
		return c.Of
	}
	return c.ID
}

// Instance returns by its id what is placed on a Docker host: a container that all its visitors share, or an own
// instance of a visitor. The latter has the definition that it was made from.
func (tx *Tx) Instance(id string) (c Container, ok bool, err error) {
	if c, ok, err = tx.Container(id); err != nil || ok {
		return c, ok, err
	}
	if c, ok, err = get[Container](tx, bucketInstances, []byte(id)); err != nil || !ok {
		return c, false, err
	}
	of, _, err := tx.Container(c.Of)
	c.Secrets = of.Secrets // kept once, so that a rotation of the cluster key finds all
	return c, true, err
}

// InstancesOf returns the instances of a container, in an order that stays the same.
func (tx *Tx) InstancesOf(container string) (list []Container, err error) {
	prefix := key(container, "")
	for k := range tx.all(bucketInstancesOf, prefix) {
		c, ok, err := tx.Instance(string(k[len(prefix):]))
		if err != nil {
			return nil, err
		}
		if ok {
			list = append(list, c)
		}
	}
	return list, nil
}

// RunsOf returns a project's containers with the own instances of their visitors.
func (tx *Tx) RunsOf(project string) ([]Container, error) {
	list, err := tx.ContainersOf(project)
	for _, c := range list {
		if err != nil || !c.Defines() {
			continue
		}
		var own []Container
		own, err = tx.InstancesOf(c.ID)
		list = append(list, own...)
	}
	return list, err
}

// EachUsed calls f for everything that is started and stopped as a whole, in an order that stays the same, until f
// returns false: containers with their replicas, and the instances in which visitors have seats.
func (tx *Tx) EachUsed(f func(Container) bool) error {
	more := true
	err := tx.EachContainer(func(c Container) bool {
		more = c.Defines() && !c.Replicated() || f(c)
		return more
	})
	if err != nil || !more {
		return err
	}
	return each(tx, bucketInstances, nil, func(_ []byte, c Container) bool { return c.Replicated() || f(c) })
}

// EachInstance calls f for everything that Docker hosts have or shall have, in an order that stays the same, until f
// returns false.
func (tx *Tx) EachInstance(f func(Container) bool) error {
	more := true
	give := func(c Container) bool {
		more = c.Defines() || f(c)
		return more
	}
	err := tx.EachContainer(give)
	if err != nil || !more {
		return err
	}
	return each(tx, bucketInstances, nil, func(_ []byte, c Container) bool { return give(c) })
}

// instanceFor is a new instance, made of the definition as it is now; for nobody yet where the user is empty.
func (c *Container) instanceFor(id, user string, at time.Time) Container {
	own := Container{
		ID:         id,
		Of:         c.ID,
		Visitor:    user,
		Round:      c.Round,
		Project:    c.Project,
		Spec:       c.Spec,
		Secrets:    c.Secrets,
		Template:   c.Template,
		CreatedAt:  at,
		ModifiedAt: c.ModifiedAt,
		State:      Initial,
		Used:       c.Used,
	}
	own.Volumes = nil
	for _, v := range c.Volumes {
		own.Volumes = append(own.Volumes, spec.VolumeMount{Name: strings.ReplaceAll(v.Name, spec.UserPlaceholder, user), Path: v.Path})
	}
	return own
}

// startInstance makes a start, or a restart, the goal of an instance, new or not, unless a rule forbids that.
func (c *Container) startInstance(tx *Tx, user, via string, at time.Time) error {
	if tx.PendingCount() >= MaxPending {
		return errTooManyPending
	}
	before, action, text := *c, Start, "Start"
	if c.underWay() {
		action, text = Restart, "Restart"
	}
	c.goal(action, user, at)
	c.Retries = 0
	if err := errors.Join(tx.checkStart(c), tx.checkQuota(&before, c)); err != nil {
		return err
	}
	tx.touch(TopicPending)
	line := LogEntry{Time: at, Level: Info, User: user, Process: ProcessAction, Text: withVia(text, via)}
	return errors.Join(tx.putRaw(bucketInstancesOf, key(c.Of, c.ID), []byte{}),
		tx.putRaw(bucketPending, []byte(c.ID), []byte{}), c.log(tx, line), c.save(tx))
}

// open notes that a container with instances is open to visitors.
func (c *Container) open(tx *Tx, user, via string, at time.Time) error {
	if c.State == Running {
		return nil
	}
	c.goal(Start, user, at)
	return errors.Join(c.settle(tx, Running, at),
		c.log(tx, LogEntry{Time: at, Level: Info, User: user, Process: ProcessAction, Text: withVia("Start", via)}))
}

// settle ends an action that no Docker host has anything to do for.
func (c *Container) settle(tx *Tx, now State, at time.Time) error {
	c.become(now, at)
	c.DoneGeneration = c.Generation
	return errors.Join(c.endAction(tx, EventOK, at), c.save(tx))
}

// become notes what the instances of a container amount to.
func (c *Container) become(now State, at time.Time) {
	if c.State != now {
		c.State, c.StatusAt, c.RunningSince = now, at, time.Time{}
	}
	if now == Running && c.RunningSince.IsZero() {
		c.RunningSince = at
	}
}

// actOnAll carries out a user's action on a container with instances: it opens or closes the app. A restart replaces
// the instances; those of single visitors end at once, and their visitors have new ones when they come again.
func (c *Container) actOnAll(tx *Tx, wish *ActionRequested) error {
	if wish.NewImage || c.PullPolicy == spec.PullAlways {
		c.Used = UsedImage{}
	}
	switch c.Action {
	case Delete:
		return errors.Join(c.endInstances(tx, wish.User, wish.Time), c.removeIfUnused(tx, wish.Time))
	case Stop:
		return errors.Join(c.endInstances(tx, wish.User, wish.Time), c.settle(tx, Exited, wish.Time))
	}
	c.Round++
	if c.Instances == spec.PerUser {
		if err := c.endInstances(tx, wish.User, wish.Time); err != nil {
			return err
		}
	}
	if c.Replicated() {
		return errors.Join(c.save(tx), tx.reconcile(c.ID, wish.Time))
	}
	return errors.Join(c.settle(tx, Running, wish.Time), tx.reconcile(c.ID, wish.Time))
}

// endInstances has the instances removed from their Docker hosts.
func (c *Container) endInstances(tx *Tx, user string, at time.Time) error {
	all, err := tx.InstancesOf(c.ID)
	for i := range all {
		err = errors.Join(err, all[i].discard(tx, user, at))
	}
	return err
}

// removeIfUnused removes a container that is being deleted once it has no instance any more.
func (c *Container) removeIfUnused(tx *Tx, at time.Time) error {
	if tx.count(bucketInstancesOf, key(c.ID, ""), 1) > 0 {
		return c.save(tx)
	}
	return errors.Join(c.endAction(tx, EventOK, at), c.remove(tx))
}

// removeInstance forgets an instance, with its log and who was there. The last one of a container that is being deleted
// takes the container with it.
func (c *Container) removeInstance(tx *Tx) error {
	if err := errors.Join(tx.delete(bucketInstances, []byte(c.ID)), tx.delete(bucketPending, []byte(c.ID)),
		tx.delete(bucketInstancesOf, key(c.Of, c.ID)), tx.delete(bucketBusy, []byte(c.ID)),
		tx.delete(bucketLeaving, []byte(c.ID)), tx.removeLog(c.ID),
		tx.leaveSeats(c.Of, func(s seat) bool { return s.Instance == c.ID })); err != nil {
		return err
	}
	tx.touch(TopicContainer(c.Of))
	of, there, err := tx.Container(c.Of)
	if err != nil || !there || !of.Pending() || of.Action != Delete {
		return err
	}
	if !of.Defines() && tx.FeatureLevel() >= formerInstances {
		return nil // the container's own Docker host has yet to remove it
	}
	return of.removeIfUnused(tx, c.ActionAt)
}

// formerInstances is the feature level from which deleting a container accounts for instances that were still being
// removed when it became a shared one.
const formerInstances FeatureLevel = 5

// removeFormerInstances deletes their records after the container's own. Their hosts have been ordered to remove them.
func (c *Container) removeFormerInstances(tx *Tx) error {
	if tx.FeatureLevel() < formerInstances {
		return nil
	}
	all, err := tx.InstancesOf(c.ID)
	for i := range all {
		err = errors.Join(err, all[i].remove(tx))
	}
	return err
}

// updateInstances brings a new definition to the instances, where they can go on with it. Else those of single visitors
// end, and others are replaced; see plan.
func (c *Container) updateInstances(tx *Tx, renewed bool, user string, at time.Time) error {
	if renewed && c.Instances == spec.PerUser {
		return c.endInstances(tx, user, at)
	}
	if renewed {
		return nil
	}
	all, err := tx.InstancesOf(c.ID)
	if err != nil {
		return err
	}
	for _, own := range all {
		volumes := own.Volumes
		own.Spec, own.ModifiedAt = c.Spec, c.ModifiedAt
		own.Volumes = volumes
		if err := own.save(tx); err != nil {
			return err
		}
	}
	return nil
}

// noteImageOf has later instances take the image of the first one.
func (c *Container) noteImageOf(tx *Tx) error {
	of, there, err := tx.Container(c.Of)
	if c.Of == "" || err != nil || !there || of.Used.ID != "" || of.Round != c.Round {
		return err
	}
	of.Used = c.Used
	return of.save(tx)
}
