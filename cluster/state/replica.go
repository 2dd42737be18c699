package state

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
)

var bucketLeaving = bucket("leaving") // instance id → nothing

// answers tells whether an instance has shown that it can serve visitors.
func (c *Container) answers() bool { return c.Serves() && !c.Silent }

// ending tells whether an instance gets no new visitors any more.
func (c *Container) ending() bool {
	return !c.LeavingSince.IsZero() || c.Action == Delete && c.Pending()
}

// isCommon tells whether it is an instance that no visitor has alone.
func (c *Container) isCommon() bool { return c.Of != "" && c.Visitor == "" }

// plan is what is to be done about the instances of a container that are there without the wish of a visitor.
type plan struct {
	start int // new ones
	leave []Container
	end   []Container
}

// plan compares the instances with the definition. Those of an earlier one are replaced one at a time: the next leaves
// only when a new one answers, so that one that never does stops the update while the others go on.
func (c *Container) plan(all []Container) (p plan) {
	var before, now []Container
	answering, unseated := 0, 0
	for _, one := range all {
		switch {
		case one.ending():
			continue
		case one.Round == c.Round:
			now = append(now, one)
			if one.answers() {
				answering++
			}
			if one.Visitor == "" {
				unseated++
			}
		case one.Serves():
			before = append(before, one)
		default:
			p.end = append(p.end, one)
		}
	}
	if !c.Replicated() {
		p.leave = before
		have := len(now)
		if c.Instances == spec.PerUser {
			have = unseated
			for _, one := range now {
				if one.Visitor == "" && len(p.end) < unseated-c.MinInstances {
					p.end = append(p.end, one)
				}
			}
		}
		p.start = max(0, min(c.MinInstances-have, c.InstanceLimit()-len(all)))
		return p
	}
	surplus := min(max(0, len(before)+answering-c.Replicas), len(before))
	p.leave, before = before[:surplus], before[surplus:]
	switch missing := c.Replicas - len(now); {
	case missing < 0:
		slices.SortStableFunc(now, func(a, b Container) int { return boolToInt(a.answers()) - boolToInt(b.answers()) })
		p.leave = append(slices.Clone(p.leave), now[:-missing]...)
	case len(before) == 0:
		p.start = missing
	case answering == len(now):
		p.start = min(missing, 1)
	}
	return p
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// reconcile makes the instances of a container what its definition says, as far as that needs no visitor. It must be called
// after everything that could change that, and with nothing left to save.
func (tx *Tx) reconcile(container string, at time.Time) error {
	c, there, err := tx.Container(container)
	if err != nil || !there || !c.Defines() || c.Pending() && c.Action == Delete || !slices.Contains(startLike, c.Action) {
		return err
	}
	all, err := tx.InstancesOf(c.ID)
	if err != nil {
		return err
	}
	p := c.plan(all)
	for _, one := range p.end {
		if err := one.discard(tx, "", at); err != nil {
			return err
		}
	}
	for _, one := range p.leave {
		if err := one.leave(tx, at); err != nil {
			return err
		}
	}
	c.Reason = ""
	for range p.start {
		c.Made++
		one := c.instanceFor(eventID("instance", c.ID, strconv.Itoa(int(c.Made))), "", at)
		err := one.startInstance(tx, c.ActionUser, "", at)
		var refused *fault.Error
		if errors.As(err, &refused) { // it is tried again, see Tx.Untended
			c.Reason = refused.Message
			break
		}
		if err != nil {
			return err
		}
	}
	if c.Replicated() {
		return c.sumUp(tx, at)
	}
	return c.save(tx)
}

// reconcileContainer is tend for the container of an instance that has changed.
func (c *Container) reconcileContainer(tx *Tx, at time.Time) error {
	if c.Of == "" {
		return nil
	}
	return tx.reconcile(c.Of, at)
}

// sumUp has a container show how its replicas are: it runs where one answers, and has failed where all have.
func (c *Container) sumUp(tx *Tx, at time.Time) error {
	all, err := tx.InstancesOf(c.ID)
	if err != nil {
		return err
	}
	answering, failed, before := 0, 0, 0
	for _, one := range all {
		switch {
		case one.ending():
		case one.Round != c.Round:
			before += boolToInt(one.Serves())
		case one.answers():
			answering++
		case one.State == Failed && !one.Pending():
			failed++
			c.Reason = one.Reason
		case one.neverAnswers(at):
			failed++
			c.Reason = "An instance runs and has not answered for " + strconv.Itoa(int(answerPatience.Minutes())) + " minutes."
		}
	}
	status := EventOK
	switch {
	case answering+before > 0:
		c.become(Running, at)
	case failed > 0:
		c.become(Failed, at)
		status = EventFailed
	case !c.Pending():
		c.become(Restarting, at)
	}
	if before > 0 && failed > 0 {
		status = EventFailed
		c.Reason = "The update has stopped, because a new instance has failed; those from before go on. " + c.Reason
	}
	if c.Pending() && (status == EventFailed || answering > 0 && before == 0) {
		c.DoneGeneration = c.Generation
		if err := c.endAction(tx, status, at); err != nil {
			return err
		}
	}
	return c.save(tx)
}

// answerPatience is how long a new instance may take for its first answer before an update counts as failed. It goes on
// when there is one after all.
const answerPatience = 5 * time.Minute

func (c *Container) neverAnswers(at time.Time) bool {
	return c.State == Running && !c.Pending() && c.Silent && at.Sub(c.RunningSince) >= answerPatience
}

// leave has an instance replaced: new visitors go to others, and it ends when those who are there have left it.
func (c *Container) leave(tx *Tx, at time.Time) error {
	c.LeavingSince = at
	line := LogEntry{Time: at, Level: Info, Process: ProcessTask,
		Text: "The instance is replaced. It ends when its visitors have left it."}
	return errors.Join(tx.putRaw(bucketLeaving, []byte(c.ID), []byte{}), c.log(tx, line), c.save(tx))
}

// Leaving returns the instances that end when their visitors have left them.
func (tx *Tx) Leaving() (list []Container, err error) {
	for k := range tx.all(bucketLeaving, nil) {
		c, ok, err := tx.Instance(string(k))
		if err != nil {
			return nil, err
		}
		if ok {
			list = append(list, c)
		}
	}
	return list, nil
}

// InstanceClosed takes the visitors of a leaving instance to others with their next request. What is under way there
// goes on.
type InstanceClosed struct {
	Instance string
	At       time.Time
}

func (c *InstanceClosed) apply(tx *Tx) (any, error) {
	one, ok, err := tx.Instance(c.Instance)
	if err != nil || !ok || one.LeavingSince.IsZero() || !one.ClosedSince.IsZero() {
		return nil, err
	}
	one.ClosedSince = c.At
	return nil, errors.Join(tx.leaveSeats(one.Of, func(s seat) bool { return s.Instance == one.ID }), one.save(tx))
}

// InstancesTended repeats what the rules of a container ask for, because a quota or a full queue has kept its instances
// from being as many as they should, or because time has gone by.
type InstancesTended struct {
	Container string
	At        time.Time
}

func (c *InstancesTended) apply(tx *Tx) (any, error) { return nil, tx.reconcile(c.Container, c.At) }

// Unreconciled returns the containers that have fewer instances than they should, and those of which a new one never
// answers, which nobody has been told yet.
func (tx *Tx) Unreconciled(at time.Time) (ids []string, err error) {
	var wrong error
	err = tx.EachContainer(func(c Container) bool {
		if !c.Defines() || c.Reason == "" && !c.Pending() || !slices.Contains(startLike, c.Action) {
			return true
		}
		var all []Container
		all, wrong = tx.InstancesOf(c.ID)
		silent := c.Pending() && slices.ContainsFunc(all, func(one Container) bool { return one.neverAnswers(at) })
		if silent || c.Reason != "" && c.plan(all).start > 0 {
			ids = append(ids, c.ID)
		}
		return wrong == nil
	})
	return ids, errors.Join(err, wrong)
}

// replicaFor returns the instance that serves a visitor of a container with replicas: the one where the visitor was
// last, while it lives, else one that is the same on all managers. ok is false where none runs.
func (tx *Tx) replicaFor(c *Container, user string) (best Container, ok bool, err error) {
	if last, there, err := tx.InstanceOf(c.ID, user); err != nil || there && last.answers() && last.ClosedSince.IsZero() {
		return last, there, err
	}
	all, err := tx.InstancesOf(c.ID)
	rank := func(one *Container) (ready int, chance string) {
		return 2*boolToInt(one.answers()) + boolToInt(!one.ending()), eventID(one.ID, user)
	}
	for i := range all {
		if !all[i].Serves() || !all[i].ClosedSince.IsZero() {
			continue
		}
		ready, chance := rank(&all[i])
		most, other := rank(&best)
		if !ok || ready > most || ready == most && chance > other {
			best, ok = all[i], true
		}
	}
	return best, ok, err
}

// Answering returns the replicas of a container that take new visitors.
func (tx *Tx) Answering(c *Container) ([]Container, error) {
	all, err := tx.InstancesOf(c.ID)
	return slices.DeleteFunc(all, func(one Container) bool { return !one.answers() || one.ending() }), err
}

// InstanceFor returns the instance that serves a visitor of a container that has some; ok is false where none does yet.
func (tx *Tx) InstanceFor(c *Container, user string) (one Container, ok bool, err error) {
	if c.Replicated() {
		return tx.replicaFor(c, user)
	}
	return tx.InstanceOf(c.ID, user)
}

// KeptReady tells whether an instance is there for visitors to come, however long nobody comes.
func (tx *Tx) KeptReady(one *Container) (bool, error) {
	if !one.isCommon() || one.MinInstances == 0 {
		return false, nil
	}
	all, err := tx.InstancesOf(one.Of)
	return one.Instances == spec.PerUser || len(all) <= one.MinInstances, err
}
