package dispatch

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// DefaultInstanceDrain is how long visitors can go on with an instance that is replaced, where nothing else is set.
const DefaultInstanceDrain = 10 * time.Minute

// DefaultMaxStarts is how many containers a Docker host starts at a time, where nothing else is set.
const DefaultMaxStarts = 10

// lastRequests is how long the requests may take that are under way when an instance is closed.
const lastRequests = 10 * time.Second

// retire ends an instance that is replaced, in two steps, so that no request is lost: first its visitors' next requests
// go to others, then it is removed. Either step waits until nobody is there, but not for ever,
// except as Tx.Lingers says.
func (l *leadership) retire(ctx context.Context, one *state.Instance) error {
	since, patience := one.LeavingSince, l.d.settings.get().InstanceDrain
	least := firstVisits // other managers report their visitors every second
	switch {
	case one.Superseded() && one.Status.Action != state.Delete:
		least = state.Probation // it serves again if the deployment is undone
	case !one.ClosedSince.IsZero():
		since, patience = one.ClosedSince, lastRequests
	}
	waited := time.Since(since)
	if one.Status.Pending() && (one.Status.Action == state.Delete || !one.InPool()) || waited < least ||
		waited < patience && l.d.cfg.Agents.Visits(one.ID) > 0 {
		return nil
	}
	var lingers bool
	visited := l.d.cfg.Agents.Visits(one.ID) > 0
	err := l.d.store.View(func(tx *state.Tx) (err error) {
		lingers, err = tx.Lingers(one, visited)
		return err
	})
	if err != nil || lingers {
		return err
	}
	now := time.Now().UTC()
	if one.ClosedSince.IsZero() {
		_, err := l.d.node.Propose(ctx, &state.InstanceClosed{Instance: one.ID, At: now})
		return err
	}
	action, why := state.Delete, msg.Key("The instance has been replaced and is being removed.")
	if !one.InPool() {
		action, why = state.Restart, msg.Key("The app is restarting with the deployed revision.")
	}
	_, err = l.d.node.Propose(ctx, &state.ActionScheduled{
		Container:  one.ID,
		Generation: one.Status.Generation,
		Seen:       one.Status.State,
		Action:     action,
		Why:        why,
		At:         now,
	})
	return err
}
