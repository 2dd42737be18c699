package state

import (
	"cmp"
	"slices"

	"kiosc/cluster/msg"
)

// Outcome is whether a workload has reached the goal of its last action. It is empty before the first action.
type Outcome string

// The outcomes. A start is pending until the app accepts connections and passes its health check.
const (
	OutcomePending   Outcome = "pending"
	OutcomeSucceeded Outcome = "succeeded"
	OutcomeFailed    Outcome = "failed"
)

// Rollout summarizes the last action over all instances of a workload. State cannot: it is running before the port
// opens, and while old instances outlive a failed update. A Rollout is never stored.
type Rollout struct {
	Outcome Outcome
	// Reason explains a failure, if the cause is known.
	Reason msg.Text
	// Starting means that the state is running, but no instance accepts connections yet.
	Starting bool
	// Port is set if an instance listens on another port, or has been starting for a long time.
	Port *ClosedPort
	// Deployment means that the last action is a failed deployment.
	Deployment bool
}

// PortProblem explains Port, if it is set.
func (r Rollout) PortProblem() msg.Text {
	if r.Port == nil {
		return ""
	}
	_, cause := r.Port.Diagnosis()
	return msg.New("The app does not accept connections yet: %s", cause)
}

// RolloutOf summarizes a workload, given the result of Tx.PoolOf.
func RolloutOf(w *Workload, pool []Instance) Rollout {
	return w.Container.Deployment.rollout(w, pool, actionRollout(w, pool))
}

func actionRollout(w *Workload, pool []Instance) Rollout {
	switch {
	case w.Status().Generation == 0:
		return Rollout{Reason: msg.Stored(w.Status().Reason, w.Status().ReasonMsg)}
	case !w.IsPool():
		return w.Instance.rollout()
	case w.Status().Expected() != Running:
		return poolRemoval(pool)
	}
	r := w.Container.poolRollout(pool)
	r.Starting = w.Status().State == Running && !w.Status().Pending() &&
		slices.ContainsFunc(pool, func(in Instance) bool { return in.Status.Starting() || in.AwaitsPort() }) &&
		!slices.ContainsFunc(pool, func(in Instance) bool { return in.Serves() && in.Closed == nil })
	return r
}

func (in *Instance) rollout() Rollout {
	r := Rollout{Outcome: OutcomeSucceeded, Reason: msg.Stored(in.Status.Reason, in.Status.ReasonMsg),
		Starting: in.AwaitsPort()}
	if r.Starting && in.Closed.suspect() {
		r.Port = in.Closed
	}
	switch {
	case in.Status.Pending():
		r.Outcome = OutcomePending
	case in.Status.Differs() || in.Status.RestartFailed() || in.Status.State == Failed || in.Status.State == Dead:
		r.Outcome = OutcomeFailed
	case r.Starting || in.Status.State == Running && in.Status.Silent || in.Status.State == Restarting:
		r.Outcome = OutcomePending
	}
	return r
}

// poolRemoval summarizes a stop or a deletion, which is complete when no instance remains.
func poolRemoval(pool []Instance) Rollout {
	r := Rollout{Outcome: OutcomeSucceeded}
	for i := range pool {
		if one := pool[i].rollout(); one.Outcome == OutcomeFailed {
			return one
		}
		r.Outcome = OutcomePending
	}
	return r
}

func (c *Container) poolRollout(pool []Instance) (r Rollout) {
	current, _, _ := c.byRound(pool)
	works := slices.ContainsFunc(current, func(in Instance) bool { return in.answers() })
	pending, failed := c.Status.Pending(), c.Status.State == Failed && !c.Status.Pending()
	for _, in := range current {
		if in.Visitor != "" && (works || in.Status.State == Exited) {
			continue // it says more about its user's session than about the revision
		}
		one := in.rollout()
		pending, failed = pending || one.Outcome == OutcomePending, failed || one.Outcome == OutcomeFailed
		r.Reason, r.Port = cmp.Or(r.Reason, one.Reason), cmp.Or(r.Port, one.Port)
	}
	// Instances that are being removed may hold the quota or the places that their replacements need.
	blocked := c.scaler().plan(KnownLevel, current).start > 0 &&
		slices.ContainsFunc(pool, func(in Instance) bool { return in.ending() })
	r.Reason = cmp.Or(msg.Stored(c.Status.Reason, c.Status.ReasonMsg), r.Reason)
	switch {
	case failed || c.Status.Reason != "" && !blocked:
		r.Outcome = OutcomeFailed
	case pending || blocked:
		r.Outcome = OutcomePending
	default:
		r.Outcome = OutcomeSucceeded
	}
	return r
}
