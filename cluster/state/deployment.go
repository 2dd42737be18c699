package state

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var bucketDeployments = bucket("deployments") // id of each container whose deployment has a phase → nothing

// Deployment is a container's latest update that had to prove itself. The new revision is current from the beginning,
// but only trial instances run it until one responds. If none does, a copy of the previous revision becomes current.
type Deployment struct {
	// Number counts a container's deployments from 1.
	Number  uint64
	Outcome Outcome
	// Phase is empty when nothing remains to be done.
	Phase DeploymentPhase `cbor:",omitempty"`
	// Revision is the deployed one. Restored is the number of the one that was copied after a failure.
	Revision uint64
	Restored uint64 `cbor:",omitempty"`
	User     string // user name
	At       time.Time
	// DecidedAt is when the trial ended.
	DecidedAt time.Time `cbor:",omitzero"`
	// Reason explains a failure, or why the trial has no instance yet.
	Reason msg.Text `cbor:",omitempty"`
	// Canceled means that the app was stopped during the trial. The stop has an outcome of its own.
	Canceled bool `cbor:",omitempty"`
	// Generation is the container's after a failure. While it is, the failure is the result of the last action.
	Generation uint64 `cbor:",omitempty"`
	// Instance is the trial instance that decided the outcome. Its lines are between the places LogFrom and LogTo of
	// the container's log. LogTo is 0 while more may arrive.
	Instance       string `cbor:",omitempty"`
	LogFrom, LogTo uint64 `cbor:",omitempty"`
	// Previous is nil after the last phase, and if there is nothing to return to.
	Previous *Fallback `cbor:",omitempty"`
}

// DeploymentPhase says what a deployment waits for.
type DeploymentPhase string

// Probation or recovery follows a trial. If the primary instance was the trial, it must stop before recovery.
const (
	phaseTrial     DeploymentPhase = "trial"
	phaseProbation DeploymentPhase = "probation"
	phaseStopping  DeploymentPhase = "stopping"
	phaseRecovery  DeploymentPhase = "recovery"
)

// Probation is how long after its success a deployment is still undone if the new process exits.
const Probation = 10 * time.Second

// Fallback is what a failed deployment returns to.
type Fallback struct {
	Revision uint64
	// Secrets is as in Container.
	Secrets      map[string][]byte `cbor:",omitempty"`
	Template     string            `cbor:",omitempty"`
	Used, Pinned UsedImage         `cbor:",omitzero"`
	// Round identifies the pool's instances that run the revision, and DockerID the primary instance's process.
	Round    uint64 `cbor:",omitempty"`
	DockerID string `cbor:",omitempty"`
	// Active means that the app was running.
	Active bool `cbor:",omitempty"`
	// Edited are the live fields that ordinary edits have changed during the trial. They keep their values.
	Edited []string `cbor:",omitempty"`
}

// Trying reports whether the container's current revision is one that has not responded yet.
func (d *Deployment) Trying() bool { return d.Phase == phaseTrial || d.Phase == phaseStopping }

// Failing reports whether the trial has failed, and the last lines of its log are still awaited.
func (d *Deployment) Failing() bool { return d.Phase == phaseStopping || d.Phase == phaseRecovery }

// Current reports whether a revision is the one that the deployment has left the container with.
func (d *Deployment) Current(revision uint64) bool {
	return revision == d.Revision || d.Restored != 0 && revision == d.Revision+1
}

// serving returns the fallback if the instances other than the trial's run it.
func (d *Deployment) serving() *Fallback {
	if !d.Trying() {
		return nil
	}
	return d.Previous
}

// conclude skips what remains of probation or recovery.
func (d *Deployment) conclude() {
	if d.Phase == phaseRecovery {
		d.Outcome = OutcomeFailed
	}
	d.Phase, d.Previous = "", nil
}

func (c *Container) indexDeployment(tx *Tx) error {
	switch {
	case c.Deployment.Number == 0:
		return nil
	case c.Deployment.Phase == "":
		return tx.delete(bucketDeployments, []byte(c.ID))
	}
	return tx.putRaw(bucketDeployments, []byte(c.ID), []byte{})
}

// DeployingContainers returns the containers whose deployment has a phase.
func (tx *Tx) DeployingContainers() (list []Container, _ error) {
	for id := range tx.all(bucketDeployments, nil) {
		c, _, err := tx.Container(string(id))
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// ServingSecrets returns the secrets that a trial has not replaced yet.
func (c *Container) ServingSecrets() map[string][]byte {
	if previous := c.Deployment.serving(); previous != nil {
		return previous.Secrets
	}
	return c.Secrets
}

func (c *Container) secretsFor(in *Instance) map[string][]byte {
	if in.Trial {
		return c.Secrets
	}
	return c.ServingSecrets()
}

// servingRound is the round of the instances that new visitors get.
func (c *Container) servingRound() uint64 {
	if previous := c.Deployment.serving(); previous != nil {
		return previous.Round
	}
	return c.Round
}

// instanceForVisitor is newInstance, but with the previous revision during a trial, unless that has another mode.
func (c *Container) instanceForVisitor(tx *Tx, id, user string, at time.Time) (Instance, error) {
	of := *c
	if p := c.Deployment.serving(); p != nil {
		r, _, err := tx.Revision(c.ID, p.Revision)
		if err != nil {
			return Instance{}, err
		}
		if r.Mode() != c.Spec.Mode() {
			return Instance{}, ErrNoPlace
		}
		of.Revision, of.Spec, of.Secrets, of.Round = r.Number, r.Spec, p.Secrets, p.Round
		of.Status.Used, of.Status.Pinned, of.Status.NewImage = p.Used, p.Pinned, false
	}
	return of.newInstance(tx, id, user, at), nil
}

// deploy applies a deployment, or any update during a trial, which joins that. cont has the new settings.
func (c *ContainerUpdated) deploy(tx *Tx, before, cont *Container) (any, error) {
	d := &cont.Deployment
	restart, err := c.needsTrial(tx, before, cont.Status.Pinned)
	if err != nil {
		return nil, err
	}
	if err := c.checkSite(tx, before, cont, restart); err != nil {
		return nil, err
	}
	switch {
	case !d.Trying() && !restart:
		*d = Deployment{Number: d.Number + 1, Outcome: OutcomeSucceeded, User: c.User, At: c.Time, DecidedAt: c.Time}
	case !d.Trying():
		*d = Deployment{Number: d.Number + 1, User: c.User, At: c.Time}
		if d.Previous, err = before.fallback(tx); err != nil {
			return nil, err
		}
	case restart && (c.Deploy || c.Restores != 0):
		*d = Deployment{Number: d.Number + 1, User: c.User, At: c.Time, Previous: d.Previous}
	case !c.Deploy:
		d.Previous.noteEdits(c.Spec.Changed(&before.Spec))
	}
	err = c.store(tx, before, cont, false, func() error {
		if d.Revision = cont.Revision; restart {
			return cont.beginTrial(tx, &before.Spec, c.User, c.Time)
		}
		return cont.passRevision(tx)
	})
	if err != nil {
		return nil, err
	}
	return *cont, tx.reconcile(cont.ID, c.Time)
}

// needsTrial reports whether the update needs a new process, because of its changes or because none is in order.
func (c *ContainerUpdated) needsTrial(tx *Tx, before *Container, pinned UsedImage) (bool, error) {
	switch {
	case c.needsRestart(before) || c.Spec.Mode() != before.Spec.Mode():
		return true, nil
	case before.Deployment.Trying():
		return c.Restores != 0 || c.Deploy && before.Deployment.Phase == phaseStopping, nil
	}
	pool, err := tx.PoolOf(before.ID)
	w := before.Workload()
	healthy := before.Status.State == Running && actionRollout(&w, pool).Outcome == OutcomeSucceeded
	return !healthy || c.restarts(tx, before, pinned), err
}

// fallback describes the container as it is. It returns nil if that is how a failed first deployment has left it.
func (c *Container) fallback(tx *Tx) (*Fallback, error) {
	if r, _, err := tx.Revision(c.ID, c.Revision); err != nil || r.Failed && !c.Status.Active() {
		return nil, err
	}
	f := &Fallback{
		Revision: c.Revision,
		Secrets:  c.Secrets,
		Template: c.Template,
		Used:     c.Status.Used,
		Pinned:   c.Status.Pinned,
		Round:    c.Round,
		Active:   c.Status.Active(),
	}
	if in := c.Primary; in != nil && !in.Status.Pending() && !in.ending() && c.StandIn == "" {
		f.DockerID = in.DockerID
	}
	return f, nil
}

func (f *Fallback) noteEdits(fields []spec.Field) {
	for _, field := range fields {
		login := field.Name == spec.FieldRegistryUser || field.Name == spec.FieldRegistryPassword
		if f != nil && field.Live && !login && !slices.Contains(f.Edited, field.Name) {
			f.Edited = append(f.Edited, field.Name)
		}
	}
}

// passRevision gives the current revision to the instances that continue to run it.
func (c *Container) passRevision(tx *Tx) error {
	if c.Primary != nil && !c.Primary.Trial && c.Deployment.Trying() {
		return tx.layout().updatePool(c)
	}
	return c.scaler().update(tx, false)
}

// beginTrial starts the current revision beside the previous one, or in its place if both cannot run together. It
// replaces an earlier trial, and saves the container.
func (c *Container) beginTrial(tx *Tx, before *spec.Spec, user string, at time.Time) error {
	log, err := tx.LogMeta(c.ID)
	d := &c.Deployment
	d.Outcome, d.Phase, d.Revision, d.Reason, d.Instance = OutcomePending, phaseTrial, c.Revision, "", ""
	d.LogFrom, d.LogTo, d.DecidedAt, d.Canceled = log.Next, 0, time.Time{}, false
	if err := errors.Join(err, c.endTrials(tx, at), c.switchMode(tx, before, user, at)); err != nil {
		return err
	}
	c.Round++
	action := Start
	if c.Status.Active() {
		action = Restart
	}
	switch in := c.Primary; {
	case in == nil:
		c.Status.goal(action, user, at)
		if c.Status.NewImage = false; c.Spec.OnDemand() { // visitors can continue to start instances
			c.become(Running, at)
			c.Status.DoneGeneration = c.Status.Generation
		}
	case in.Trial || len(in.Spec.Volumes)+len(c.Spec.Volumes) > 0 || !in.Serves() && c.StandIn == "":
		if !c.Status.Pending() && tx.PendingCount() >= MaxPending {
			return errTooManyPending
		}
		c.Status.goal(action, user, at)
		c.Status.mayMoveImage(tx, c.Spec.PullPolicy, false)
		c.Status.Retries, in.Trial = 0, true
		if err := errors.Join(c.dismissStandIn(tx, at), c.scaler().restart(tx)); err != nil {
			return err
		}
		return errors.Join(tx.checkStart(c.ID, c.Project, &c.Spec, &c.Status, ""), c.save(tx))
	}
	trials := *c // saving replaces Status with that of the primary instance, which has the previous pin
	if err := c.save(tx); err != nil {
		return err
	}
	err = trials.startTrials(tx, at)
	c.Made, c.Deployment = trials.Made, trials.Deployment
	if refused := new(fault.Error); errors.As(err, &refused) && d.Previous != nil && d.Previous.Active {
		return fault.New(refused.Code, msg.New(
			"%s A deployment starts an extra instance, unless you stop the app first.", refused.Sentence()))
	}
	return errors.Join(err, c.save(tx))
}

// switchMode ends the instances of another mode, because no mode can route requests to those of another.
func (c *Container) switchMode(tx *Tx, from *spec.Spec, user string, at time.Time) error {
	if from.Mode() == c.Spec.Mode() {
		return nil
	}
	if err := errors.Join(c.dismissStandIn(tx, at), scalerOf(c, from).leave(tx, user, at)); err != nil {
		return err
	}
	c.Status.DoneGeneration, c.Status.Silent, c.Status.SilentSince = c.Status.Generation, false, time.Time{}
	if c.Status.Generation > 0 {
		c.Status.Action = Stop
		c.become(Exited, at)
	}
	return c.scaler().enter(tx)
}

// startTrials starts one instance, or as many replicas as the quotas allow. If instances that are about to be removed
// may be in the way, it starts none and notes the reason. The caller saves the container.
func (c *Container) startTrials(tx *Tx, at time.Time) error {
	pool, err := tx.PoolOf(c.ID)
	if err != nil {
		return err
	}
	c.Deployment.Reason = ""
	for started := range max(1, c.Spec.Replicas) {
		in := c.newTrial(tx, pool, at)
		err := in.startInPool(tx, c.Deployment.User, "", at)
		refused := new(fault.Error)
		switch {
		case err == nil:
			c.Made++
		case !errors.As(err, &refused):
			return err
		case started > 0:
			return nil
		case slices.ContainsFunc(pool, func(in Instance) bool { return in.ending() && in.counts() }):
			c.Deployment.Reason = msg.New("Waiting for the removal of a replaced instance. %s", refused.Sentence())
			return nil
		default:
			return err
		}
	}
	return nil
}

// newTrial returns an instance that belongs to no user. It borrows the parameter values that were entered last.
func (c *Container) newTrial(tx *Tx, pool []Instance, at time.Time) Instance {
	in := c.newInstance(tx, eventID("instance", c.ID, strconv.FormatUint(c.Made+1, 10)), "", at)
	in.Trial, in.Status.NewImage = true, false
	in.Spec.Volumes = slices.DeleteFunc(slices.Clone(c.Spec.Volumes), func(v spec.VolumeMount) bool {
		return v.Personal()
	})
	if len(pool) > 0 && len(c.Spec.Parameters) > 0 {
		in.Values = slices.MaxFunc(pool, func(a, b Instance) int {
			return a.Status.ActionAt.Compare(b.Status.ActionAt)
		}).Values
	}
	return in
}

// trials returns the instances of the pending trial.
func (c *Container) trials(tx *Tx) ([]Instance, error) {
	if c.Primary != nil && c.Primary.Trial {
		return []Instance{*c.Primary}, nil
	}
	pool, err := tx.PoolOf(c.ID)
	return slices.DeleteFunc(pool, func(in Instance) bool { return !in.Trial }), err
}

// endTrials removes the trial instances of the pool.
func (c *Container) endTrials(tx *Tx, at time.Time) error {
	pool, err := tx.PoolOf(c.ID)
	for _, in := range pool {
		if in.Trial {
			err = errors.Join(err, in.endTrial(tx, at))
		}
	}
	return err
}

// endTrial closes the instance, too, because one whose removal fails must never get requests.
func (in *Instance) endTrial(tx *Tx, at time.Time) error {
	in.Trial, in.LeavingSince, in.ClosedSince = false, at, at
	return errors.Join(tx.putRaw(bucketLeaving, []byte(in.ID), []byte{}), in.save(tx), in.discard(tx, "", at))
}
