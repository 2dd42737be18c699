package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

// replicas keeps a fixed number of instances for all visitors.
type replicas struct{ pooled }

func (c replicas) restart(*Tx) error {
	c.Round++
	return nil
}

func (c replicas) reconcile(tx *Tx, at time.Time) error {
	return errors.Join(c.advanceMove(tx, at), c.scalePool(tx, at), c.sumUp(tx, at))
}

func (c replicas) units(tx *Tx) ([]Unit, error) {
	pool, err := tx.PoolOf(c.ID)
	return []Unit{newUnit(c.Workload(), Stop, pool...)}, err
}

// plan replaces outdated replicas one at a time. The next leaves only when a new one responds, so a broken revision
// stops the update while the others continue to serve.
func (c replicas) plan(level FeatureLevel, pool []Instance) plan {
	current, outdated, p := c.byRound(pool)
	// From level 6, scaling down keeps the replicas spread over the hosts.
	if level >= ReleaseA3110a68 {
		sortRedundantFirst(current, nil)
		sortRedundantFirst(outdated, current)
	}
	ready := 0
	for _, in := range current {
		ready += boolToInt(in.answers())
	}
	surplus := min(max(0, len(outdated)+ready-c.Spec.Replicas), len(outdated))
	p.leave, outdated = outdated[:surplus], outdated[surplus:]
	switch missing := c.Spec.Replicas - len(current); {
	case missing < 0:
		slices.SortStableFunc(current, func(a, b Instance) int { return boolToInt(a.answers()) - boolToInt(b.answers()) })
		p.leave = append(slices.Clone(p.leave), current[:-missing]...)
	case len(outdated) == 0:
		p.start = missing
	// From level 6, an update waits for each replaced replica.
	case level >= ReleaseA3110a68 && len(current) > 0 && len(current)+len(outdated) >= c.Spec.Replicas &&
		(surplus > 0 || slices.ContainsFunc(pool,
			func(in Instance) bool { return in.ending() && in.Status.State != Failed })):
		// The replaced replica still uses resources. A round's first replica doesn't wait, so a rollback starts
		// promptly.
	case ready == len(current):
		p.start = min(missing, 1)
	}
	return p
}

// sortRedundantFirst orders replicas so that removing a prefix leaves the rest, with the kept ones, evenly spread.
func sortRedundantFirst(list, kept []Instance) {
	onHost, rank := make(map[string]int), make(map[string]int)
	for _, in := range slices.Concat(kept, list) {
		rank[in.ID] = onHost[in.Node]
		onHost[in.Node] += boolToInt(in.answers())
	}
	slices.SortStableFunc(list, func(a, b Instance) int { return rank[b.ID] - rank[a.ID] })
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// sumUp has a container show how its replicas are: it runs where one answers, and has failed where all have.
func (c *Container) sumUp(tx *Tx, at time.Time) error {
	all, err := tx.PoolOf(c.ID)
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
		case one.Status.State == Failed && !one.Status.Pending():
			failed++
			c.Status.Reason, c.Status.ReasonMsg = one.Status.Reason, one.Status.ReasonMsg
		case one.neverAnswers(at):
			failed++
			reason := tx.storedText(msg.New("An instance is running but has not responded for %d minutes.",
				int(answerPatience.Minutes())))
			c.Status.Reason, c.Status.ReasonMsg = reason.String(), reason
		}
	}
	status := EventOK
	switch {
	case answering+before > 0:
		c.become(Running, at)
	case failed > 0:
		c.become(Failed, at)
		status = EventFailed
	case !c.Status.Pending():
		c.become(Restarting, at)
	}
	if before > 0 && failed > 0 {
		status = EventFailed
		reason := msg.New("%s %s", tx.storedText("The rolling update was stopped because a new instance failed. "+
			"The previous instances keep running."), msg.Stored(c.Status.Reason, c.Status.ReasonMsg))
		c.Status.Reason, c.Status.ReasonMsg = reason.String(), reason
	}
	if c.Status.Pending() && (status == EventFailed || answering > 0 && before == 0) {
		c.Status.DoneGeneration = c.Status.Generation
		if err := endAction(tx, c, status, at); err != nil {
			return err
		}
	}
	return c.save(tx)
}

// answerPatience is how long a new instance may take for its first answer before an update counts as failed. It
// continues when there is one after all.
const answerPatience = 5 * time.Minute

func (in *Instance) neverAnswers(at time.Time) bool {
	return in.Status.State == Running && !in.Status.Pending() && (in.Status.Silent || in.Closed != nil) &&
		at.Sub(in.Status.RunningSince) >= answerPatience
}

// route returns the instance that serves a visitor of a container with replicas: the one where the visitor was
// last, while it lives, else one that is the same on all managers. ok is false if none runs.
func (c replicas) route(tx *Tx, user string) (best Instance, ok bool, err error) {
	if last, there, err := tx.InstanceOf(c.ID, user); err != nil || there && last.takesRequests() {
		return last, there, err
	}
	all, err := tx.PoolOf(c.ID)
	rank := func(one *Instance) (ready int, chance string) {
		retiring, unreadable := tx.Retiring(one)
		err = errors.Join(err, unreadable)
		return 2*boolToInt(one.answers()) + boolToInt(!retiring), one.Affinity(user)
	}
	for i := range all {
		if !all[i].Serves() || all[i].Trial || !all[i].ClosedSince.IsZero() {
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

// Retiring reports whether an instance is replaced or moved once its visitors have left, so new ones should avoid it.
func (tx *Tx) Retiring(in *Instance) (bool, error) {
	host, _, err := tx.Node(in.Node)
	return in.ending() || host.Availability == Draining, err
}

// Indispensable reports whether a replica is the only one that serves while another is starting or moving.
func (tx *Tx) Indispensable(in *Instance, at time.Time) (bool, error) {
	c, _, err := tx.Container(in.Container)
	if err != nil || !in.takesRequests() {
		return false, err
	}
	others, err := c.scaler().peers(tx)
	others = slices.DeleteFunc(others, func(other Instance) bool { return other.ID == in.ID })
	starting := func(other Instance) bool {
		return other.Status.Active() && !other.ending() && at.Sub(other.Status.ActionAt) < answerPatience
	}
	return !slices.ContainsFunc(others, func(other Instance) bool { return other.takesRequests() }) &&
		slices.ContainsFunc(others, starting), err
}

// Affinity ranks replicas for a user, identically on all managers. The greatest is preferred.
func (in *Instance) Affinity(user string) string { return eventID(in.ID, user) }

func (in *Instance) takesRequests() bool { return in.answers() && in.ClosedSince.IsZero() && !in.Trial }

func (c replicas) peers(tx *Tx) ([]Instance, error) { return tx.PoolOf(c.ID) }

// Answering returns the replicas of a container that can serve a request, including those that are being replaced.
func (tx *Tx) Answering(c *Container) ([]Instance, error) {
	all, err := c.scaler().peers(tx)
	return slices.DeleteFunc(all, func(one Instance) bool { return !one.takesRequests() }), err
}

// Siblings counts the other replicas of an instance's round by node. Earlier rounds are about to be replaced.
func (tx *Tx) Siblings(in *Instance) (map[string]int, error) {
	c, _, err := tx.Container(in.Container)
	if err != nil {
		return nil, err
	}
	all, err := c.scaler().peers(tx)
	count := make(map[string]int)
	for _, other := range all {
		if other.ID != in.ID && other.Round == in.Round && !other.ending() {
			count[other.Node]++
		}
	}
	return count, err
}
