package state

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// Nothing in this file may return a *fault.Error, which would reject the report that has revealed the failure.

// failDeployment ends a trial or a probation. instance is the one that has failed, if any.
func (c *Container) failDeployment(tx *Tx, instance string, reason msg.Text, at time.Time) error {
	d := &c.Deployment
	var switched time.Time
	if d.Phase == phaseProbation {
		switched = d.DecidedAt
	}
	d.Outcome, d.Instance, d.Reason, d.DecidedAt = OutcomePending, instance, reason, at
	// The event omits the reason, which is only for those who may read the log.
	event := msg.New("deployment of revision %d of app {container} failed", d.Revision)
	if p := d.Previous; p != nil && p.Revision != c.Revision {
		event = msg.New("deployment of revision %d of app {container} failed; revision %d is restored",
			d.Revision, p.Revision)
	}
	line := "The deployment of revision " + strconv.FormatUint(d.Revision, 10) + " failed. " + reason.String()
	if err := c.recordOutcome(tx, Severe, EventFailed, tx.worded(event), line, at); err != nil {
		return err
	}
	if instance != c.ID || c.primaryIntact() {
		return c.recover(tx, switched, at)
	}
	// The stop delivers the rest of the log, and frees the volumes for the previous revision.
	d.Phase, c.Primary.Trial = phaseStopping, true
	if c.Status.Expected() == Running {
		if err := c.stopAutomatically(tx, at); err != nil {
			return err
		}
	}
	return errors.Join(c.save(tx), c.awaitTrialStop(tx, at))
}

// OutputExplains reports whether a reason only says that the app has exited or responds with a server error, so that
// the cause is in its output.
func OutputExplains(reason msg.Text) bool {
	text := reason.String()
	return strings.HasPrefix(text, "The app terminated with exit code") ||
		strings.HasPrefix(text, "The app responds with HTTP status")
}

// primaryIntact reports whether the process of the previous revision has outlived the deployment.
func (c *Container) primaryIntact() bool {
	p := c.Deployment.Previous
	return p != nil && p.DockerID != "" && c.Primary.DockerID == p.DockerID && c.Status.State == Running &&
		!c.Status.Pending()
}

// stopAutomatically is the action Stop without a user. The caller saves the container.
func (c *Container) stopAutomatically(tx *Tx, at time.Time) error {
	in := c.Primary
	if in == nil {
		c.Status.goal(Stop, "", at)
		return errors.Join(c.endInstances(tx, "", at), c.settle(tx, Exited, at))
	}
	if in.goal(Stop, "", at); in.unplaced() {
		in.Status.State, in.Status.StatusAt, in.Status.DoneGeneration = Exited, at, in.Status.Generation
	}
	c.Status = in.Status
	return nil
}

func (c *Container) awaitTrialStop(tx *Tx, at time.Time) error {
	if c.Status.Pending() {
		return nil
	}
	c.Deployment.DecidedAt = at
	return c.recover(tx, time.Time{}, at)
}

// recover returns to the previous revision, and to running or stopped. The instances that were closed at the time
// switched serve again.
func (c *Container) recover(tx *Tx, switched, at time.Time) error {
	d, failed := &c.Deployment, c.Spec
	previous, inPlace := d.Previous, d.Instance == c.ID
	// After a switch, the primary instance may already be starting the failed revision.
	stale := c.Primary != nil && (inPlace || !switched.IsZero()) && !c.primaryIntact()
	run := previous != nil && previous.Active && (inPlace || c.Status.Expected() == Running)
	if inPlace {
		log, err := tx.LogMeta(c.ID)
		if d.LogTo, c.Primary.Trial = log.Next, false; err != nil {
			return err
		}
	}
	if err := errors.Join(c.endTrials(tx, at), c.restoreRevision(tx, at)); err != nil {
		return err
	}
	d.Phase, d.Previous = phaseRecovery, nil
	var err error
	switch {
	case failed.Mode() != c.Spec.Mode():
		c.Round++
		err = c.switchMode(tx, &failed, "", at)
		stale = true
	case c.Primary == nil && previous != nil:
		var visited bool
		visited, err = c.reinstatePool(tx, previous.Round, switched, at)
		run = run || visited && c.Spec.OnDemand() && c.Status.Expected() == Running
	case c.Primary != nil && !switched.IsZero():
		err = c.dismissStandIn(tx, at)
	}
	if err != nil {
		return err
	}
	switch {
	case run && stale:
		err = c.resume(tx, at)
	case c.Primary != nil:
		if inPlace && !stale {
			c.Status.Reason, c.Status.ReasonMsg = "", ""
		}
		single{c}.follow()
	}
	if !run && c.Status.Expected() == Running {
		err = errors.Join(err, c.stopAutomatically(tx, at))
	}
	if !d.Canceled {
		d.Generation = c.Status.Generation
	}
	return errors.Join(err, c.save(tx))
}

// restoreRevision makes a copy of the previous revision current, if there is one. The caller updates the instances.
func (c *Container) restoreRevision(tx *Tx, at time.Time) error {
	d, p := &c.Deployment, c.Deployment.Previous
	if p == nil {
		return c.markFailed(tx, d.Revision-1)
	}
	before := *c
	c.Secrets, c.Template = p.Secrets, p.Template
	c.Status.Used, c.Status.Pinned, c.Status.NewImage = p.Used, p.Pinned, false
	if p.Revision == c.Revision {
		return nil
	}
	r, err := separateLayout{tx}.revision(c.ID, p.Revision)
	if err != nil {
		return err
	}
	c.Spec = p.keepEdits(tx, r.Spec, &before.Spec)
	if c.titleTaken(tx) != nil {
		c.Spec.Title = before.Spec.Title
	}
	c.rememberTitle(tx, before.Spec.Title)
	// Forms that were opened during the trial have the failed settings, and must not be saved.
	c.ModifiedAt = latest(at, c.ModifiedAt.Add(1))
	d.Phase, d.Previous, d.Restored = phaseRecovery, nil, p.Revision
	next := Revision{
		Resolved:     r.Resolved,
		Dependencies: r.Dependencies,
		Responded:    r.Responded,
		NewSecrets:   changedSecrets(c.Secrets, before.Secrets),
		Restores:     r.Number,
		Automatic:    true,
		Time:         c.ModifiedAt,
	}
	line := LogEntry{Time: at, Level: Info, Process: ProcessObject,
		Text: "Restored revision " + strconv.FormatUint(r.Number, 10)}
	return errors.Join(c.markFailed(tx, p.Revision), c.addRevision(tx, next), c.log(tx, line),
		tx.delete(bucketTitles, before.titleKey()), tx.putRaw(bucketTitles, c.titleKey(), []byte(c.ID)))
}

// keepEdits returns the previous settings with the edited fields of the current ones, if they go together.
func (f *Fallback) keepEdits(tx *Tx, previous spec.Spec, current *spec.Spec) spec.Spec {
	merged := previous
	for _, field := range spec.Fields {
		if slices.Contains(f.Edited, field.Name) && field.Value.SetText(&merged, field.Value.Text(current)) != "" {
			return previous
		}
	}
	if merged.Mode() != previous.Mode() || merged.Validate(tx.FeatureLevel()) != nil {
		return previous
	}
	return merged
}

// markFailed marks the revisions after a number.
func (c *Container) markFailed(tx *Tx, after uint64) error {
	all, err := tx.RevisionsOf(c)
	for _, r := range all {
		if r.Number > after {
			r.Failed = true
			err = errors.Join(err, r.save(tx, c.ID))
		}
	}
	return err
}

// reinstatePool makes the instances of the previous round current again without restarting them, and reports whether
// there are any.
func (c *Container) reinstatePool(tx *Tx, round uint64, switched, at time.Time) (some bool, _ error) {
	pool, err := tx.PoolOf(c.ID)
	failed := c.Round
	c.Round++
	for _, in := range pool {
		switch {
		case in.Status.Action == Delete:
		case in.Round == failed:
			err = errors.Join(err, in.endTrial(tx, at))
		case in.Round == round:
			if in.Superseded() && in.ClosedSince.Equal(switched) {
				err = errors.Join(err, in.reopen(tx))
			}
			some, in.Round = true, c.Round
			err = errors.Join(err, in.save(tx))
		}
	}
	return some, errors.Join(err, tx.layout().updatePool(c))
}

// resume starts the restored revision, unless the site's rules or a quota now forbid that.
func (c *Container) resume(tx *Tx, at time.Time) error {
	before, action := c.Status, Start
	if c.Status.Active() {
		action = Restart
	}
	c.Status.goal(action, "", at)
	c.Status.Retries = 0
	err := tx.checkStart(c.ID, c.Project, &c.Spec, &c.Status, "")
	if c.Primary != nil {
		err = errors.Join(err, c.scaler().restart(tx))
	}
	refused := new(fault.Error)
	if !errors.As(err, &refused) {
		if c.Spec.OnDemand() {
			err = errors.Join(err, c.settle(tx, Running, at))
		}
		return err
	}
	if c.Status, err = before, nil; c.Primary != nil {
		single{c}.follow()
	}
	if c.Status.Expected() == Running {
		err = c.stopAutomatically(tx, at)
	}
	return errors.Join(err, c.log(tx, LogEntry{Time: at, Level: Severe, Process: ProcessTask,
		Text: "The previous revision cannot start. " + refused.Sentence().String()}))
}

// awaitRecovery reports the failure when the log is complete and the previous revision accepts requests.
func (c *Container) awaitRecovery(tx *Tx, at time.Time) error {
	d := &c.Deployment
	failed, exists, err := tx.Instance(d.Instance)
	busy := exists && failed.InPool() && failed.Status.deleting() || c.Status.Pending() ||
		c.Primary != nil && c.Status.State == Running && !c.Primary.answers()
	if err != nil || busy && !d.expired(at) {
		return err
	}
	log, err := tx.LogMeta(c.ID)
	if d.Instance != c.ID {
		d.LogTo = log.Next
	}
	if d.conclude(); d.Restored == 0 && d.Generation == c.Status.Generation && c.Status.State == Exited &&
		!c.Status.Pending() {
		s := &c.Status
		if c.Primary != nil {
			s = &c.Primary.Status
		}
		s.State, s.Reason, s.ReasonMsg = Failed, d.Reason.String(), d.Reason
	}
	return errors.Join(err, c.pruneRevisions(tx), c.save(tx))
}

// abandonDeployment restores nothing, so that a deletion affects the volumes that its user was shown.
func (c *Container) abandonDeployment(tx *Tx, at time.Time) error {
	d := &c.Deployment
	if d.Phase == phaseTrial {
		d.Reason = "The app was deleted before the new revision responded."
	}
	if d.Trying() {
		d.Phase = phaseRecovery
	}
	if d.conclude(); c.Primary != nil {
		c.Primary.Trial = false
		single{c}.follow()
	}
	return errors.Join(c.save(tx), c.endTrials(tx, at))
}

// maxDeploymentChunks bounds the search for a trial's lines in a log that other instances write to.
const maxDeploymentChunks = 5000

// DeploymentLog returns the last n lines that the instance of a failed deployment, or its installation, has written.
func (tx *Tx) DeploymentLog(c *Container, n int) (lines []LogEntry, err error) {
	d := &c.Deployment
	meta, err := tx.LogMeta(c.ID)
	if err != nil || d.Outcome != OutcomeFailed || d.Instance == "" {
		return nil, err
	}
	source := d.Instance
	if source == c.ID {
		source = ""
	}
	first := max(d.LogFrom, meta.First, d.LogTo-min(d.LogTo, maxDeploymentChunks))
	for seq := d.LogTo; seq > first && len(lines) < n; seq-- {
		chunk, ok, err := get[LogChunk](tx, bucketLogs, logKey(c.ID, seq-1))
		var entries []LogEntry
		if ok && err == nil && chunk.Instance == source {
			entries, err = chunk.unpack()
		}
		if err != nil {
			return nil, err
		}
		own := slices.DeleteFunc(entries, func(e LogEntry) bool { // a user or an error marks a message about an action
			return e.Process != ProcessDocker || e.User != "" || e.Level == Severe
		})
		lines = append(own, lines...)
	}
	SortLog(lines)
	return lines[max(0, len(lines)-n):], nil
}
