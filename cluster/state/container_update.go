package state

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
)

// ContainerUpdated gives a container new settings. An active container restarts, unless only live fields change (see
// spec.Field.Live). Applied, it returns the Container.
type ContainerUpdated struct {
	Container string
	Spec      spec.Spec
	// Secrets is as in Container.
	Secrets map[string][]byte
	// Template is the one that the definition came from; empty for none.
	Template string
	// Seen is Container.ModifiedAt as the user saw it: an update that is based on an older definition is refused.
	Seen time.Time
	User string // user name, for the log
	Via  string
	Time time.Time
	// Restores makes the update a rollback. It is the number of the revision that Spec comes from.
	Restores uint64 `cbor:",omitempty"`
	// Deploy makes the update a Deployment, which also starts a stopped container.
	Deploy bool `cbor:",omitempty"`
	// Message is as in Revision. An update that changes nothing adds no revision, and drops it.
	Message string `cbor:",omitempty"`
}

func (c *ContainerUpdated) needs() FeatureLevel {
	if c.Message != "" {
		return max(Level7, c.Spec.Level())
	}
	if c.Restores != 0 || c.Deploy {
		return max(ReleaseA3110a68, c.Spec.Level())
	}
	return c.Spec.Level()
}

func (c *ContainerUpdated) apply(tx *Tx) (any, error) {
	before, ok, err := tx.Container(c.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such app.")
	}
	if err := c.check(tx, &before); err != nil {
		return nil, err
	}
	pinned, err := c.pinnedImage(tx, &before)
	if err != nil {
		return nil, err
	}
	cont := before
	cont.Spec, cont.Secrets, cont.Template = c.Spec, c.Secrets, c.Template
	if cont.ModifiedAt = c.Time; !c.Time.After(c.Seen) {
		cont.ModifiedAt = c.Seen.Add(1) // clocks differ between managers, and Seen must identify one update
	}
	if c.Deploy && tx.FeatureLevel() >= ReleaseA3110a68 || before.Deployment.Trying() {
		cont.Status.Pinned = pinned
		cont.rememberTitle(tx, before.Spec.Title)
		return c.deploy(tx, &before, &cont)
	}
	cont.Deployment.conclude()
	if before.Spec.Mode() != cont.Spec.Mode() {
		if err := c.changeMode(tx, &before, &cont); err != nil {
			return nil, err
		}
	}
	cont.Status.Pinned = pinned
	cont.rememberTitle(tx, before.Spec.Title)
	restart := c.restarts(tx, &before, pinned)
	if restart {
		if !cont.Status.Pending() && tx.PendingCount() >= MaxPending {
			return nil, errTooManyPending
		}
		cont.Status.goal(Restart, c.User, c.Time)
		cont.Status.mayMoveImage(tx, cont.Spec.PullPolicy, false)
		if c.Restores != 0 {
			cont.Status.Retries = 0
		}
	}
	if err := c.checkSite(tx, &before, &cont, restart); err != nil {
		return nil, err
	}
	update := func() error { return cont.scaler().update(tx, restart) }
	if err := c.store(tx, &before, &cont, restart, update); err != nil {
		return nil, err
	}
	return cont, tx.reconcile(cont.ID, c.Time)
}

func (c *ContainerUpdated) check(tx *Tx, before *Container) error {
	if before.Version != nil {
		return ErrFrozen
	}
	if err := c.Spec.Validate(tx.FeatureLevel()); err != nil {
		return err
	}
	if err := tx.checkSecrets(c.Secrets); err != nil {
		return err
	}
	switch {
	case !before.ModifiedAt.Equal(c.Seen):
		return fault.New(fault.Conflict, "Someone else has changed this app since you opened it. Reload it and make "+
			"your changes again.")
	case before.Status.deleting():
		return fault.New(fault.Conflict, "This app is being deleted.")
	}
	return nil
}

// ErrNoRevision reports a revision that never existed or has been pruned.
var ErrNoRevision = fault.New(fault.NotFound, "This revision does not exist. Choose one of the app's revisions.")

// pinnedImage returns Status.Pinned after the update. Changing the image name or the pull policy releases a pin.
func (c *ContainerUpdated) pinnedImage(tx *Tx, before *Container) (pinned UsedImage, err error) {
	switch {
	case c.Restores != 0:
		r, ok, err := tx.Revision(before.ID, c.Restores)
		if err != nil || !ok {
			return pinned, orElse(err, ErrNoRevision)
		}
		pinned = r.Resolved
	case cmp.Or(c.Spec.PullPolicy, spec.PullMissing) == cmp.Or(before.Spec.PullPolicy, spec.PullMissing):
		pinned = before.Status.Pinned
	}
	if !pinned.resolves(&c.Spec) {
		return UsedImage{}, nil
	}
	return pinned, nil
}

// restarts reports whether the update replaces the Docker containers.
func (c *ContainerUpdated) restarts(tx *Tx, before *Container, pinned UsedImage) bool {
	if c.Restores == 0 {
		// Below level 3, every update restarts an active container.
		return before.Status.Active() && (tx.FeatureLevel() < Level3 || c.needsRestart(before))
	}
	// A rollback is also the remedy for an update that has failed or hangs.
	if before.Status.Expected() == Running &&
		(before.Status.Differs() || before.Status.Pending() || before.Status.RestartFailed()) {
		return true
	}
	// Instances of a pool may be starting with the former pin, which Used does not show yet.
	sameImage := pinned.same(before.Status.Used) && (before.Status.Pinned.ID == "" || pinned.same(before.Status.Pinned))
	return before.Status.Active() && (c.needsRestart(before) || pinned.ID != "" && !sameImage)
}

// RollbackRestarts reports whether a rollback to the revision would restart the container.
func (tx *Tx) RollbackRestarts(c *Container, r *Revision) bool {
	// If the secret keys differ, so do the settings.
	update := ContainerUpdated{Spec: r.Spec, Secrets: c.Secrets, Restores: r.Number}
	return update.restarts(tx, c, r.Resolved)
}

func (c *ContainerUpdated) changeMode(tx *Tx, before, cont *Container) error {
	if before.Status.Active() || before.Status.Pending() {
		field := "instances"
		if before.Spec.Instances == cont.Spec.Instances {
			field = "replicas"
		}
		return fault.Field(field, "Stop the app before you change its instance mode.")
	}
	return errors.Join(scalerOf(cont, &before.Spec).leave(tx, c.User, c.Time), cont.scaler().enter(tx))
}

// checkSite applies the rules that can have changed since the container was last saved.
func (c *ContainerUpdated) checkSite(tx *Tx, before, cont *Container, restart bool) error {
	if restart || cont.Spec.Image() != before.Spec.Image() {
		if err := tx.CheckImage(&cont.Spec); err != nil {
			return err
		}
	}
	if restart || cont.Spec.Image() != before.Spec.Image() || c.Restores != 0 {
		if err := tx.CheckPushedImage(cont.Project, &cont.Spec, &cont.Status); err != nil {
			return err
		}
	}
	if restart || !slices.Equal(cont.Spec.DataMounts, before.Spec.DataMounts) {
		if err := tx.CheckData(cont.Project, &cont.Spec); err != nil {
			return err
		}
	}
	if err := tx.checkBundle(cont.Project, &cont.Spec); err != nil {
		return err
	}
	return cont.titleTaken(tx)
}

// store adds the revision, which update passes to the instances.
func (c *ContainerUpdated) store(tx *Tx, before, cont *Container, restart bool, update func() error) error {
	next := Revision{User: c.User, Via: c.Via, Time: cont.ModifiedAt, Restores: c.Restores, Message: c.Message}
	if err := cont.revise(tx, before, next); err != nil {
		return err
	}
	if err := update(); err != nil {
		return err
	}
	if before.Deployment.Previous != nil { // its revision may no longer be exempt
		if err := cont.pruneRevisions(tx); err != nil {
			return err
		}
	}
	text := "Updated"
	if c.Deploy {
		text = "Deployed"
		if err := cont.watchByDefault(tx, c.User); err != nil {
			return err
		}
	}
	if c.Restores != 0 {
		text = "Rolled back to revision " + strconv.FormatUint(c.Restores, 10)
	}
	lines := []LogEntry{{Time: c.Time, Level: Info, User: c.User, Process: ProcessObject, Text: withVia(text, c.Via)}}
	if restart {
		lines = append(lines, actionLine(withVia("Restart", c.Via), c.User, c.Time))
	}
	return errors.Join(tx.delete(bucketTitles, key(before.Project, before.Spec.Title)),
		tx.putRaw(bucketTitles, key(cont.Project, cont.Spec.Title), []byte(cont.ID)), cont.log(tx, lines...),
		cont.save(tx))
}

// needsRestart reports whether an app that runs as it was defined before can't continue with the new definition.
func (c *ContainerUpdated) needsRestart(before *Container) bool {
	return slices.ContainsFunc(c.Spec.Changed(&before.Spec), func(f spec.Field) bool { return !f.Live }) ||
		!maps.EqualFunc(secretVariables(c.Secrets), secretVariables(before.Secrets), bytes.Equal)
}

// secretVariables omits the registry password, which only a pull needs.
func secretVariables(secrets map[string][]byte) map[string][]byte {
	variables := maps.Clone(secrets)
	maps.DeleteFunc(variables, func(key string, _ []byte) bool { return spec.IsRegistrySecret(key) })
	return variables
}

// withVia is a log line's text with the way that the request came by, if that is worth telling.
func withVia(text, via string) string {
	if via == "" {
		return text
	}
	return text + " " + via
}
