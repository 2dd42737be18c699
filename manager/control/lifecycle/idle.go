package lifecycle

import (
	"context"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// StopInactive stops the containers that nobody has used for as many days as they may be unused, and that were not busy
// either. One that was never visited counts from its start.
func (c *Controller) StopInactive(ctx context.Context) (summary msg.Text, err error) {
	if err := c.noteBusy(ctx); err != nil {
		return "", err
	}
	names, looked, err := c.stopUnused(ctx, func(one *state.Unit) time.Duration {
		return time.Duration(min(one.Spec().InactivityDays, c.cfg.MaxInactivity())) * 24 * time.Hour
	})
	summary = msg.New("%d running apps", looked)
	if len(names) > 0 {
		summary = msg.New("%s, %d stopped (%s)", summary, len(names), listed(names))
	}
	return summary, err
}

// shownNames is how many names a summary has.
const shownNames = 20

func listed(titles []string) string {
	if len(titles) > shownNames {
		titles = append(titles[:shownNames:shownNames], "…")
	}
	return strings.Join(titles, ", ")
}

// StopExpired stops the containers whose lifetime is over, and those that nobody has used for a threshold in minutes.
// It also notes which are busy.
func (c *Controller) StopExpired(ctx context.Context) (summary msg.Text, err error) {
	if err := c.noteBusy(ctx); err != nil {
		return "", err
	}
	unused, looked, err := c.stopUnused(ctx, func(one *state.Unit) time.Duration {
		return one.IdleTimeout
	})
	if err != nil {
		return "", err
	}
	now := c.now()
	over, err := collect(c, (*state.Tx).EachUnit, func(tx *state.Tx, one *state.Unit) (bool, error) {
		life := time.Duration(one.Spec().Lifetime) * time.Second
		if !runs(one) || life <= 0 || now.Sub(since(one)) < life {
			return false, nil
		}
		kept, err := keptForReview(tx, one, now)
		return !kept, err
	})
	if err != nil {
		return "", err
	}
	old := 0
	for i := range over {
		life := msg.Duration(time.Duration(over[i].Spec().Lifetime) * time.Second)
		done, _, err := c.request(ctx, ofUnit(&over[i]), actionRequest{
			action: over[i].End,
			why: msg.Join(" ", msg.New("The app was stopped because it reached its maximum lifetime of %s.", life),
				over[i].StorageWarning()),
			event: "container_expired",
			tale:  msg.New("stop app {container} after its maximum lifetime of %s", life),
		})
		if err != nil {
			return "", err
		}
		if done {
			old++
		}
	}
	return sentence(msg.New("%d running apps with an idle timeout in minutes", looked),
		count{len(unused), msg.New("%d stopped", len(unused))},
		count{old, msg.New("%d stopped at their maximum lifetime", old)}), nil
}

// runs tells whether a container runs or is paused, and nothing is under way. An own instance of a visitor takes a
// place in any state.
func runs(one *state.Unit) bool {
	return !one.Status().Pending() && (one.Status().State == state.Running || one.Status().State == state.Paused ||
		one.End == state.Delete)
}

// since is when the container was started.
func since(one *state.Unit) time.Time {
	if one.Status().RunningSince.IsZero() {
		return one.Status().StatusAt
	}
	return one.Status().RunningSince
}

// stopUnused stops the containers that were unused for a threshold; 0 is none.
func (c *Controller) stopUnused(ctx context.Context, threshold func(*state.Unit) time.Duration) (stopped []string,
	looked int, err error) {
	now := c.now()
	unused, err := collect(c, (*state.Tx).EachUnit, func(tx *state.Tx, one *state.Unit) (bool, error) {
		most := threshold(one)
		if !runs(one) || most <= 0 {
			return false, nil
		}
		looked++
		used, err := lastUse(tx, one)
		if err != nil || now.Sub(used) < most || one.KeptReady {
			return false, err
		}
		kept, err := tx.InReview(one.Container.ID, now)
		return !kept, err
	})
	for i := range unused {
		one := &unused[i]
		done, err := c.stopIdle(ctx, one, span(threshold(one)))
		if err != nil {
			return stopped, looked, err
		}
		if done {
			stopped = append(stopped, one.Spec().Title)
		}
	}
	return stopped, looked, err
}

// stopIdle spares a suspended unit that a visitor has resumed since it was read.
func (c *Controller) stopIdle(ctx context.Context, one *state.Unit, idle msg.Text) (bool, error) {
	stop := func() (bool, error) {
		done, _, err := c.request(ctx, ofUnit(one), actionRequest{
			action:    one.End,
			suspended: one.Suspended(),
			why: msg.Join(" ", msg.New("The app was stopped because it was idle for %s.", idle),
				one.StorageWarning()),
			event: "container_inactive",
			tale:  msg.New("stop app {container} because it was idle for %s", idle),
		})
		return done, err
	}
	if one.Suspended() {
		return c.cfg.StopSuspended(ctx, one, stop)
	}
	return stop()
}

// lastUse is when a container was last used: by a visitor, by itself, or by who has acted on it.
func lastUse(tx *state.Tx, one *state.Unit) (last time.Time, err error) {
	_, visited, err := tx.Visits(&one.Workload)
	if err != nil {
		return last, err
	}
	busy, err := tx.LastBusy(one.ID)
	last = since(one)
	for _, at := range []time.Time{one.Status().ActionAt, visited, busy} {
		if at.After(last) {
			last = at
		}
	}
	return last, err
}

// span is a time for people.
func span(d time.Duration) msg.Text {
	if day := 24 * time.Hour; d >= day && d%day == 0 {
		if d == day {
			return "a day"
		}
		return msg.New("%d days", int(d/day))
	}
	if d%time.Hour == 0 {
		return msg.New("%d hours", int(d/time.Hour))
	}
	return msg.New("%d minutes", int(d/time.Minute))
}

// noteBusy makes part of the state which containers compute or load, so that it is known also by the next leader, and
// when they have ended.
func (c *Controller) noteBusy(ctx context.Context) error {
	now := c.now()
	works := func(in state.Instance) bool {
		if in.Status.State != state.Running {
			return false
		}
		cpu, network, known := c.cfg.Usage.Recent(in.ID, busyOver)
		return known && (cpu >= busyCPUs*busyOver.Seconds() || float64(network) >= busyNetwork*busyOver.Seconds())
	}
	var busy []string
	_, err := collect(c, (*state.Tx).EachUnit, func(tx *state.Tx, one *state.Unit) (bool, error) {
		if len(busy) >= state.MaxBusy || !slices.ContainsFunc(one.Instances, works) {
			return false, nil
		}
		noted, err := tx.LastBusy(one.ID)
		if now.Sub(noted) >= busyRepeat {
			busy = append(busy, one.ID)
		}
		return false, err
	})
	if err != nil || len(busy) == 0 {
		return err
	}
	_, err = c.cfg.Node.Propose(ctx, &state.ContainersBusy{Containers: busy, At: now})
	return err
}
