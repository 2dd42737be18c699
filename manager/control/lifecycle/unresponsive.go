package lifecycle

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// quietFor is how long no bytes have gone between an app and its visitors before it may be restarted.
const quietFor = time.Minute

// restartUnresponsive restarts apps that run and have long not answered at their heartbeat URL, with the waits and the
// number of retries of those that have failed. One that serves a visitor, or computes, is left alone: it may have no
// time to answer.
func (c *Controller) restartUnresponsive(ctx context.Context) (restarted int, err error) {
	if c.cfg.KeepSilent() {
		return 0, nil
	}
	now := c.now()
	silent, err := collect(c, (*state.Tx).EachInstance, func(_ *state.Tx, one *state.Instance) (bool, error) {
		return one.Hangs() && c.due(one, one.Status.SilentSince, now), nil
	})
	for i := range silent {
		one := &silent[i]
		if one.Status.Retries >= one.Spec.MaxRetries {
			if err := c.giveUp(ctx, one); err != nil {
				return restarted, err
			}
			continue
		}
		if !c.isIdle(one.ID, now) {
			continue
		}
		done, _, err := c.request(ctx, ofInstance(one), actionRequest{action: state.Restart, retry: true, silent: true,
			why: msg.New("The app has not responded at its heartbeat URL for %s. Restarting it.",
				msg.Duration(now.Sub(one.Status.SilentSince).Round(time.Minute))),
			event: "container_retry", tale: msg.New("restart app {container}, retry %d of %d: it does not respond at "+
				"its heartbeat URL", one.Status.Retries+1, one.Spec.MaxRetries)})
		if err != nil {
			return restarted, err
		}
		if done {
			restarted++
		}
	}
	return restarted, err
}

// isIdle tells whether an app is known to serve nobody and not to compute.
func (c *Controller) isIdle(container string, now time.Time) bool {
	visited, known := c.cfg.Usage.Visited(container)
	if !known || now.Sub(visited) < quietFor {
		return false
	}
	cpu, _, known := c.cfg.Usage.Recent(container, quietFor)
	return known && cpu < busyCPUs*quietFor.Seconds()
}
