package state

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// advanceDeployment does what is due in the deployment's phase, and saves the container if that changes it.
func (c *Container) advanceDeployment(tx *Tx, at time.Time) error {
	if c.Deployment.Phase != "" && c.Status.Action == Delete {
		return c.abandonDeployment(tx, at)
	}
	switch c.Deployment.Phase {
	case phaseTrial:
		return c.judgeTrial(tx, at)
	case phaseProbation:
		return c.watchProbation(tx, at)
	case phaseStopping:
		return c.awaitTrialStop(tx, at)
	}
	return nil
}

// DueDeployments returns the containers whose deployments have reached a deadline, and so need PoolReconciled.
func (tx *Tx) DueDeployments(at time.Time) (ids []string, _ error) {
	for id := range tx.all(bucketDeployments, nil) {
		c, _, err := tx.Container(string(id))
		trials, unreadable := c.trials(tx)
		if err := errors.Join(err, unreadable); err != nil {
			return nil, err
		}
		d := &c.Deployment
		failed := slices.ContainsFunc(trials, func(in Instance) bool { return in.trialFailure(tx, at) != "" })
		if d.expired(at) || c.Status.Action == Delete || d.Phase == phaseTrial && failed {
			ids = append(ids, c.ID)
		}
	}
	return ids, nil
}

// recoveryPatience is how long a failure is withheld while the previous revision starts and the log arrives.
const recoveryPatience = time.Minute

// expired also holds for a decision in the future, which a leader with a wrong clock has made.
func (d *Deployment) expired(at time.Time) bool {
	since := at.Sub(d.DecidedAt)
	return d.Phase == phaseProbation && since >= Probation || d.Phase == phaseRecovery && since >= recoveryPatience ||
		!d.Trying() && since <= -recoveryPatience
}

func (c *Container) judgeTrial(tx *Tx, at time.Time) error {
	d := &c.Deployment
	trials, err := c.trials(tx)
	switch {
	case err != nil:
		return err
	case c.Status.Expected() != Running:
		in := new(Instance)
		if c.Primary != nil && c.Primary.Trial {
			in = c.Primary
		}
		if d.Canceled = true; d.Previous != nil {
			d.Previous.Active = false
		}
		reason := cmp.Or(msg.Stored(c.Status.Reason, c.Status.ReasonMsg),
			"The app was stopped before the new revision responded.")
		return c.failDeployment(tx, in.ID, reason, at)
	case len(trials) == 0 && d.Reason == "":
		return c.failDeployment(tx, "", errTrialDeleted, at)
	case len(trials) == 0:
		err = c.startTrials(tx, at)
		if refused := new(fault.Error); errors.As(err, &refused) {
			return c.failDeployment(tx, "", refused.Sentence(), at)
		}
		return errors.Join(err, c.save(tx))
	}
	for _, in := range trials {
		if reason := in.trialFailure(tx, at); reason != "" {
			return c.failDeployment(tx, in.ID, reason, at)
		}
	}
	// A replica without a host may need the place of an old one.
	starting := func(in Instance) bool { return !in.Responds() && !in.unplaced() }
	first := slices.IndexFunc(trials, func(in Instance) bool { return in.Responds() })
	switch {
	case first >= 0 && !slices.ContainsFunc(trials, starting):
		return c.succeed(tx, &trials[first], at)
	case !trials[0].InPool() && trials[0].Status.State == Deleting: // the log of the former process is complete
		log, err := tx.LogMeta(c.ID)
		d.LogFrom = log.Next
		return errors.Join(err, c.save(tx))
	}
	return nil
}

const errTrialDeleted msg.Text = "The new instance was deleted before it responded."

// trialFailure returns why a trial instance has failed, if it has. Waiting for a host, pulling and installing belong to
// the pending start, and have no deadline here.
func (in *Instance) trialFailure(tx *Tx, at time.Time) msg.Text {
	status := 0
	if in.Closed != nil {
		status = in.Closed.Status
	}
	// Many servers say that they are unavailable while they load.
	loading := status == http.StatusBadGateway || status == http.StatusServiceUnavailable ||
		status == http.StatusGatewayTimeout
	switch {
	case in.Status.Action == Delete:
		return errTrialDeleted
	case in.Status.Pending():
		return ""
	case in.Status.Differs() || in.Status.RestartFailed() || in.StoppedForDisk():
		return cmp.Or(msg.Stored(in.Status.Reason, in.Status.ReasonMsg), "The new instance is not running.")
	case in.Closed != nil && in.Closed.Failure != "":
		return in.Closed.Failure
	case status != 0 && (!loading || in.neverAnswers(at)):
		return msg.New("The app responds with HTTP status %s. Fix the error, or set a heartbeat URL if the start page "+
			"works only for users.", strconv.Itoa(status))
	case !in.neverAnswers(at):
		return ""
	case in.Closed != nil:
		_, cause := in.Closed.Diagnosis()
		return msg.New("The app has not responded for %d minutes: %s", int(answerPatience.Minutes()), tx.worded(cause))
	}
	return msg.New("The app has not responded at its heartbeat URL for %d minutes.", int(answerPatience.Minutes()))
}

// DiscardsTrial reports whether a trial instance never serves, because users need their own name, volumes or values.
func DiscardsTrial(s *spec.Spec) bool {
	return s.OnDemand() && (s.Instances != spec.Seats || len(s.Parameters) > 0)
}

// succeed sends all further requests to the new revision.
func (c *Container) succeed(tx *Tx, first *Instance, at time.Time) error {
	d := &c.Deployment
	d.Outcome, d.Phase, d.Instance, d.DecidedAt = OutcomeSucceeded, phaseProbation, first.ID, at
	pool, err := tx.PoolOf(c.ID)
	for _, in := range pool {
		switch {
		case in.Trial && DiscardsTrial(&c.Spec):
			err = errors.Join(err, in.endTrial(tx, at))
		case in.Trial:
			in.Trial = false
			err = errors.Join(err, in.save(tx))
		case in.Round == c.Round: // of a visitor during a first deployment
		case c.Spec.Instances == spec.PerUser || !in.Serves(): // a user's next instance may need the same volume
			err = errors.Join(err, in.discard(tx, "", at))
		default:
			err = errors.Join(err, in.close(tx, at))
		}
	}
	if c.Primary != nil && first.InPool() {
		err = errors.Join(err, c.beginStandIn(tx, first, at))
	} else if c.Primary != nil {
		c.Primary.Trial = false
	}
	return errors.Join(err, c.clearFailed(tx), c.recordOutcome(tx, Info, EventOK,
		tx.worded(msg.New("deployment of revision %d of app {container} succeeded", d.Revision)),
		"Revision "+strconv.FormatUint(d.Revision, 10)+" responds and is now serving.", at), c.save(tx))
}

// clearFailed removes the mark that an earlier deployment of the current revision has left.
func (c *Container) clearFailed(tx *Tx) error {
	r, _, err := tx.Revision(c.ID, c.Revision)
	if err != nil || !r.Failed {
		return err
	}
	r.Failed = false
	return r.save(tx, c.ID)
}

func (c *Container) recordOutcome(tx *Tx, level Level, status EventStatus, event msg.Text, line string,
	at time.Time) error {
	d := &c.Deployment
	id := eventID("deployment", c.ID, strconv.FormatUint(d.Number, 10), strconv.FormatUint(d.Revision, 10),
		string(status))
	e := c.Event(id, "container_deployment", event, at)
	e.User, e.Status = d.User, status
	return errors.Join(tx.record(e),
		c.log(tx, LogEntry{Time: at, Level: level, User: d.User, Process: ProcessTask, Text: line}))
}

// close gives an instance no further requests, and has it replaced when those in progress have finished.
func (in *Instance) close(tx *Tx, at time.Time) error {
	if !in.ClosedSince.IsZero() || in.Status.deleting() {
		return nil
	}
	in.ClosedSince = at
	return errors.Join(tx.leaveSeats(in.Container, func(s seat) bool { return s.Instance == in.ID }), in.leave(tx, at))
}

// reopen reverses leave and close. The caller saves the instance.
func (in *Instance) reopen(tx *Tx) error {
	in.LeavingSince, in.ClosedSince, in.Displaced = time.Time{}, time.Time{}, false
	return tx.delete(bucketLeaving, []byte(in.ID))
}

// Superseded reports whether a deployment has closed the instance without waiting for its visitors to leave.
func (in *Instance) Superseded() bool {
	return !in.ClosedSince.IsZero() && in.ClosedSince.Equal(in.LeavingSince)
}

func (c *Container) watchProbation(tx *Tx, at time.Time) error {
	d := &c.Deployment
	in, ok, err := tx.Instance(d.Instance)
	switch {
	case err != nil:
		return err
	case d.expired(at) || !ok || in.ending() || in.Status.Pending() || in.Status.Expected() != Running ||
		c.Status.Expected() != Running || in.InPool() && in.Round != c.Round:
		d.conclude()
		return errors.Join(c.pruneRevisions(tx), c.save(tx))
	case in.Status.Differs():
		return c.failDeployment(tx, in.ID, in.trialFailure(tx, at), at)
	}
	return nil
}

// MustRespond reports whether an instance that starts is ready only after an HTTP response without a server error.
func (tx *Tx) MustRespond(in *Instance) (bool, error) {
	if in.Trial || in.InPool() {
		return in.Trial && !in.Rebalances(), nil
	}
	c, _, err := tx.Container(in.Container)
	return c.StandIn != "", err
}

// rollout replaces the summary of the last action if that was the deployment.
func (d *Deployment) rollout(w *Workload, pool []Instance, r Rollout) Rollout {
	switch {
	case w.InPool():
	case d.Outcome == OutcomePending:
		r.Outcome = OutcomePending
		for _, in := range pool {
			if in.Trial {
				r.Port = cmp.Or(r.Port, in.rollout().Port)
			}
		}
	case d.Outcome == OutcomeFailed && d.Generation == w.Status().Generation && !w.Status().Differs() &&
		d.Current(w.Revision):
		r.Outcome, r.Reason, r.Deployment = OutcomeFailed, d.Reason, true
	}
	return r
}

// ServingRevision returns the revision that new requests reach, given the result of Tx.PoolOf. It is 0 if the app is
// not running.
func (c *Container) ServingRevision(pool []Instance) (number uint64) {
	for _, in := range pool {
		if in.takesRequests() && !c.Spec.OnDemand() {
			number = max(number, in.Revision)
		}
	}
	switch previous := c.Deployment.serving(); {
	case number != 0 || c.Status.State != Running || c.Spec.Replicated():
		return number
	case previous == nil:
		return c.Revision
	case c.Primary == nil || !c.Primary.Trial || c.Primary.DockerID == previous.DockerID:
		return previous.Revision
	}
	return 0
}
