package state

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
)

// plan lists the changes that give a pool the instances it needs without any visitor.
type plan struct {
	start int
	leave []Instance // once their visitors have left
	end   []Instance // immediately
}

// byRound separates the instances of the current round from the outdated ones that still serve. It plans the end of
// the other outdated ones.
func (c *Container) byRound(pool []Instance) (current, outdated []Instance, p plan) {
	for _, in := range pool {
		switch {
		case in.ending() || in.Rebalances():
		case in.Round == c.Round:
			current = append(current, in)
		case in.Serves():
			outdated = append(outdated, in)
		default:
			p.end = append(p.end, in)
		}
	}
	return current, outdated, p
}

// reconcile gives a container the instances that its revision requires. Commands call it after any change to the
// container or an instance, with nothing left to save.
func (tx *Tx) reconcile(container string, at time.Time) error {
	c, ok, err := tx.Container(container)
	if err != nil || !ok {
		return err
	}
	if err := errors.Join(c.advanceDeployment(tx, at), c.reconcileStandIn(tx, at)); err != nil {
		return err
	}
	if !c.Deployment.Trying() && slices.Contains(startLike, c.Status.Action) {
		err = c.scaler().reconcile(tx, at)
	}
	if err == nil && c.Deployment.Phase == phaseRecovery {
		err = c.awaitRecovery(tx, at)
	}
	return err
}

// scalePool executes the plan. The caller saves the container.
func (c *Container) scalePool(tx *Tx, at time.Time) error {
	pool, err := tx.PoolOf(c.ID)
	if err != nil {
		return err
	}
	p := c.scaler().plan(tx.FeatureLevel(), pool)
	for _, in := range p.end {
		if err := in.discard(tx, "", at); err != nil {
			return err
		}
	}
	for _, in := range p.leave {
		if err := in.leave(tx, at); err != nil {
			return err
		}
	}
	c.Status.Reason, c.Status.ReasonMsg = "", ""
	for range p.start {
		c.Made++
		in := c.newInstance(tx, eventID("instance", c.ID, strconv.Itoa(int(c.Made))), "", at)
		err := in.startInPool(tx, c.Status.ActionUser, "", at)
		var refused *fault.Error
		if errors.As(err, &refused) { // Tx.Unreconciled causes a retry
			reason := tx.storedText(refused.Message)
			c.Status.Reason, c.Status.ReasonMsg = reason.String(), reason
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// leave has an instance replaced: new visitors go to others, and it ends when those who are there have left it.
func (in *Instance) leave(tx *Tx, at time.Time) error {
	in.LeavingSince = at
	line := LogEntry{Time: at, Level: Info, Process: ProcessTask,
		Text: tx.logText("The instance is being replaced. It will be removed after its users have left.")}
	return errors.Join(tx.putRaw(bucketLeaving, []byte(in.ID), []byte{}), in.log(tx, line), in.save(tx))
}

var bucketLeaving = bucket("leaving") // instance id → nothing

// Leaving returns the instances that are removed once their visitors have left.
func (tx *Tx) Leaving() ([]Instance, error) { return tx.indexedInstances(bucketLeaving, nil) }

// InstanceClosed takes the visitors of a leaving instance to others with their next request. What is under way there
// continues.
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
	return nil, errors.Join(tx.leaveSeats(one.Container, func(s seat) bool { return s.Instance == one.ID }), one.save(tx))
}

// PoolReconciled repeats what the rules of a container ask for, because a quota or a full queue has kept its instances
// from being as many as they should, or because time has gone by.
type PoolReconciled struct {
	Container string
	At        time.Time
}

func (c *PoolReconciled) apply(tx *Tx) (any, error) { return nil, tx.reconcile(c.Container, c.At) }

// Unreconciled returns the containers that have fewer instances than they should, and those of which a new one never
// answers, which nobody has been told yet.
func (tx *Tx) Unreconciled(at time.Time) (ids []string, err error) {
	var wrong error
	err = tx.EachContainer(func(c Container) bool {
		if c.Status.Reason == "" && !c.Status.Pending() || c.Deployment.Trying() ||
			!slices.Contains(startLike, c.Status.Action) {
			return true
		}
		var all []Instance
		all, wrong = tx.PoolOf(c.ID)
		silent := c.Status.Pending() && slices.ContainsFunc(all,
			func(one Instance) bool { return one.neverAnswers(at) })
		if silent || c.Status.Reason != "" && c.scaler().plan(tx.FeatureLevel(), all).start > 0 {
			ids = append(ids, c.ID)
		}
		return wrong == nil
	})
	return ids, errors.Join(err, wrong)
}
