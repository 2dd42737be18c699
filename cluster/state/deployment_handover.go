package state

import (
	"errors"
	"time"
)

// A host cannot run two Docker containers of the primary instance. After a deployment, the trial instance therefore
// stands in for it: the primary instance finishes its requests, restarts with the new revision, and takes over again.

// beginStandIn passes the current revision to the primary instance. The caller saves the container.
func (c *Container) beginStandIn(tx *Tx, trial *Instance, at time.Time) error {
	c.StandIn, c.Primary.Defaults = trial.ID, trial.Defaults
	c.Status.Used, c.Status.Pinned, c.Status.NewImage = trial.Status.Used, trial.Status.Pinned, false
	single{c}.follow()
	if c.Status.Pending() || c.Status.State != Running {
		return c.replacePrimary(tx, at)
	}
	return c.Primary.close(tx, at)
}

func (c *Container) replacePrimary(tx *Tx, at time.Time) error {
	in := c.Primary
	err := errors.Join(endAction(tx, in, EventCancel, at), in.reopen(tx))
	in.goal(Restart, "", at)
	in.Status.Retries = 0
	return err
}

// dismissStandIn removes the stand-in immediately. The caller saves the container, and restarts it if necessary.
func (c *Container) dismissStandIn(tx *Tx, at time.Time) error {
	if c.StandIn == "" {
		return nil
	}
	in, ok, err := tx.Instance(c.StandIn)
	if c.StandIn = ""; ok {
		err = errors.Join(err, in.endTrial(tx, at))
	}
	return errors.Join(err, c.Primary.reopen(tx))
}

// reconcileStandIn ends the stand-in when the primary instance responds or is no longer wanted, or when it has failed.
func (c *Container) reconcileStandIn(tx *Tx, at time.Time) error {
	if c.StandIn == "" {
		return nil
	}
	standIn, ok, err := tx.Instance(c.StandIn)
	outdated := c.Primary.Superseded()
	switch {
	case err != nil:
		return err
	case c.Status.Expected() != Running:
		err = c.dismissStandIn(tx, at)
	case !ok || standIn.ending() || standIn.Status.Differs():
		if err = c.dismissStandIn(tx, at); outdated && !c.Status.Starting() {
			err = errors.Join(err, c.replacePrimary(tx, at))
		}
	case outdated && c.Status.Starting():
		err = c.Primary.reopen(tx)
	case !outdated && c.Primary.Responds() && c.Deployment.Phase != phaseProbation:
		c.StandIn = ""
		err = standIn.close(tx, at)
	default:
		return nil
	}
	return errors.Join(err, c.save(tx))
}
