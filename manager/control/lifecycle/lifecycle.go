// Package lifecycle restarts failed apps, and stops apps that are idle or have reached their maximum lifetime.
//
// It runs as periodic tasks on the leader and has no stored state of its own. Each decision is a conditional command,
// which takes effect only if the app has not changed since it was read.
//
// Invariants:
//   - Restarts are limited.
//   - An app that has visitors or is computing is never stopped as idle.
package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// DefaultGrace is how long a container may be other than it should before the first retry; the original's. Each
	// further retry waits twice as long, up to longestWait.
	DefaultGrace = 180 * time.Second
	longestWait  = time.Hour
	// SteadyAfter is how long a container must have run for its retries to be forgiven.
	SteadyAfter = 30 * time.Minute

	// A container counts as busy that has used so much over the time of busyOver: CPUs, and bytes a second over its
	// networks. What an idle app does for itself, and an open tab that asks for news, is less.
	busyOver    = 5 * time.Minute
	busyCPUs    = 0.05
	busyNetwork = 256 << 10
	// busyRepeat is how much later the state hears that a container is still busy.
	busyRepeat = 5 * time.Minute
)

// Node makes commands part of the state and has the state.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Store() *state.Store
}

// Usage knows what containers have used of late: seconds of CPU, and bytes over their networks. ok is false where
// that isn't known for all of the time.
type Usage interface {
	Recent(container string, over time.Duration) (cpuSeconds float64, networkBytes uint64, ok bool)
	// Visited tells when bytes last went between an app and a visitor; zero for never.
	Visited(container string) (last time.Time, ok bool)
}

// Config is what a Controller works with. SteadyAfter is for tests; 0 for the default.
type Config struct {
	Node  Node
	Usage Usage
	// MaxInactivity bounds the containers' own thresholds, in days.
	MaxInactivity func() int
	// Grace is how long a container may be other than it should before the first retry.
	Grace func() time.Duration
	// KeepSilent tells whether apps are left alone that don't answer at their heartbeat URL.
	KeepSilent func() bool
	// StopSuspended calls stop unless a visitor has resumed the unit; see dispatch.Dispatcher.StopSuspended.
	StopSuspended func(ctx context.Context, u *state.Unit, stop func() (bool, error)) (bool, error)
	SteadyAfter   time.Duration
	Logger        *slog.Logger
}

// Controller has the tasks. Its methods are for the leader, one at a time each.
type Controller struct {
	cfg Config
	now func() time.Time
}

// New makes a Controller.
func New(cfg Config) *Controller {
	if cfg.SteadyAfter == 0 {
		cfg.SteadyAfter = SteadyAfter
	}
	return &Controller{cfg: cfg, now: func() time.Time { return time.Now().UTC() }}
}

// collect returns the values of a method such as Tx.EachInstance for which f returns true.
func collect[T any](c *Controller, all func(*state.Tx, func(T) bool) error,
	f func(*state.Tx, *T) (bool, error)) (list []T, err error) {
	err = c.cfg.Node.Store().View(func(tx *state.Tx) error {
		var wrong error
		err := all(tx, func(one T) bool {
			var wanted bool
			if wanted, wrong = f(tx, &one); wanted {
				list = append(list, one)
			}
			return wrong == nil
		})
		return errors.Join(err, wrong)
	})
	return list, err
}

// actionRequest is an action of the leader's own, with what the log and the timeline tell of it.
type actionRequest struct {
	action state.Action
	retry  bool
	why    msg.Text
	event  string
	tale   msg.Text // name and description

	silent, suspended bool // see state.ActionScheduled
}

// subject is the instance or the unit that an action is for, as the controller has seen it.
type subject struct {
	id string
	*state.Status
	event func(id, name string, description msg.Text, at time.Time) state.Event
}

func ofInstance(in *state.Instance) subject { return subject{in.ID, &in.Status, in.Event} }

func ofUnit(u *state.Unit) subject { return subject{u.ID, u.Status(), u.Container.Event} }

// request proposes an action of the leader's own. refused says that a rule, such as a quota, forbids it for now.
func (c *Controller) request(ctx context.Context, to subject, w actionRequest) (done, refused bool, err error) {
	e := to.event(uuid.NewString(), w.event, w.tale, c.now())
	e.Status = state.EventSubmit
	done, err = c.propose(ctx, &state.ActionScheduled{Container: to.id, Generation: to.Generation, Seen: to.State,
		Action: w.action, Retry: w.retry, Silent: w.silent, Why: w.why.String(), WhyMsg: w.why, At: e.Time,
		Event: e.ID, Suspended: w.suspended}, e)
	if code := fault.CodeOf(err); code == fault.Conflict || code == fault.TooMany {
		return false, true, nil
	}
	return done, false, err
}

// propose has the timeline tell of a command, if it does something.
func (c *Controller) propose(ctx context.Context, command state.Command, e state.Event) (done bool, err error) {
	recorded, err := state.Record(e, command)
	if err != nil {
		return false, err
	}
	got, err := c.cfg.Node.Propose(ctx, recorded)
	done, _ = got.(bool)
	return done, err
}

// giveUp has the log and the timeline tell, once, that a container isn't tried again. One that is never to be tried
// again by itself is no news.
func (c *Controller) giveUp(ctx context.Context, one *state.Instance) error {
	if one.Spec.MaxRetries == 0 || one.Status.GivenUp == one.Status.Generation {
		return nil
	}
	why := msg.New("its state is %s instead of %s", msg.Enum(one.Status.State), msg.Enum(one.Status.Expected()))
	if one.Hangs() {
		why = "it does not respond at its heartbeat URL"
	}
	e := one.Event(uuid.NewString(), "container_given_up",
		msg.New("stop retrying app {container} after %d retries: %s", one.Status.Retries, why), c.now())
	e.Status = state.EventFailed
	_, err := c.propose(ctx, &state.RetriesGivenUp{Container: one.ID, Generation: one.Status.Generation, At: e.Time}, e)
	return err
}

// Sync repeats the last action of each container that isn't, or didn't stay, what it should be: after a grace period,
// with longer and longer waits, and as often as the container allows. Failed pulls and starts are repeated alike. It
// also restarts apps that don't answer, starts versions under review, and stops those of abandoned checks.
func (c *Controller) Sync(ctx context.Context) (summary msg.Text, err error) {
	now := c.now()
	if err := cmp.Or(c.reconcile(ctx, now), c.endAbandonedChecks(ctx, now), c.startReviewed(ctx, now)); err != nil {
		return "", err
	}
	list, err := collect(c, (*state.Tx).EachInstance, func(_ *state.Tx, one *state.Instance) (bool, error) {
		return one.Status.Differs() || one.Status.Retries > 0 && one.Status.State == state.Running, nil
	})
	if err != nil {
		return "", err
	}
	var differ, repeated, waiting, given int
	for i := range list {
		one := &list[i]
		if !one.Status.Differs() {
			if !one.Status.Pending() && !one.Status.Silent && !one.Status.RunningSince.IsZero() &&
				now.Sub(one.Status.RunningSince) >= c.cfg.SteadyAfter {
				if _, err := c.cfg.Node.Propose(ctx, &state.RetriesForgiven{
					Container:  one.ID,
					Generation: one.Status.Generation,
				}); err != nil {
					return "", err
				}
			}
			continue
		}
		differ++
		action := repeat(one)
		switch {
		case action == "":
			continue
		case one.Status.Retries >= one.Spec.MaxRetries:
			given++
			if err := c.giveUp(ctx, one); err != nil {
				return "", err
			}
			continue
		case !c.due(one, one.Status.StatusAt, now):
			waiting++
			continue
		}
		done, refused, err := c.request(ctx, ofInstance(one), actionRequest{action: action, retry: true,
			why: msg.New("Syncing last registered container state (%s) with current Docker state (%s)",
				msg.Enum(one.Status.Expected()), msg.Enum(one.Status.State)),
			event: "container_retry", tale: msg.New("%s app {container}, retry %d of %d: its state is %s instead of "+
				"%s", msg.Enum(action), one.Status.Retries+1, one.Spec.MaxRetries,
				msg.Enum(one.Status.State), msg.Enum(one.Status.Expected()))})
		switch {
		case err != nil:
			return "", err
		case done:
			repeated++
		case refused:
			waiting++
		}
	}
	silent, err := c.restartUnresponsive(ctx)
	return sentence(msg.New("%d instances are not in their desired state", differ),
		count{repeated, msg.New("%d retried", repeated)},
		count{waiting, msg.New("%d waiting", waiting)},
		count{given, msg.New("%d out of retries", given)},
		count{silent, msg.New("%d restarted because they did not respond", silent)}), err
}

// reconcile has the containers asked again for their instances that have fewer than they should.
func (c *Controller) reconcile(ctx context.Context, now time.Time) error {
	var ids []string
	err := c.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		ids, err = tx.Unreconciled(now)
		return err
	})
	for _, id := range ids {
		if err == nil {
			_, err = c.cfg.Node.Propose(ctx, &state.PoolReconciled{Container: id, At: now})
		}
	}
	return err
}

// skew is by how much the clocks of managers differ at most that are kept in step.
const skew = time.Minute

// due tells whether a container that has been as it is since a moment is to be tried again. Of a moment that is yet to
// come, which a leader with a wrong clock has noted, only that it is over is known.
func (c *Controller) due(one *state.Instance, since, now time.Time) bool {
	been := now.Sub(since)
	return been >= c.wait(one.Status.Retries) || been < -skew
}

// wait is how long a container must have been as it is before it is tried again.
func (c *Controller) wait(retries int) time.Duration {
	grace := c.cfg.Grace()
	return backoff.Policy{First: grace, Max: max(longestWait, grace)}.Delay(retries + 1)
}

// repeat is the action that makes a container what it should be; "" where none does.
func repeat(one *state.Instance) state.Action {
	switch want := one.Status.Expected(); {
	case want == state.Running && one.Status.State == state.Paused:
		return state.Unpause
	case want == state.Running:
		return state.Start
	case want == state.Exited:
		return state.Stop
	case want == state.Paused && one.Status.State == state.Running:
		return state.Pause
	}
	return ""
}

// count is one of the numbers of a summary, with its text.
type count struct {
	n    int
	text msg.Text
}

// sentence leaves out what there is none of.
func sentence(summary msg.Text, counts ...count) msg.Text {
	for _, c := range counts {
		if c.n > 0 {
			summary = msg.Join(", ", summary, c.text)
		}
	}
	return summary
}
