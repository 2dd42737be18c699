package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// takeSeat gives a user a seat in an instance with the requested values, and starts the instance if necessary. If there
// is no room, the user joins the queue and must repeat the request every few seconds. See Open for replaces.
func (s *Service) takeSeat(ctx context.Context, a auth.Actor, c state.Container, requested map[string]string,
	replaces string) (state.Workload, error) {
	if state.CameForReview(a.User.Name) {
		return c.Workload(), errNotForReview
	}
	if a.Console {
		return c.Workload(), a.CheckOwn(auth.ProxyContainer) // a seat needs an account
	}
	var choice Choice
	var turn state.Turn
	var level state.FeatureLevel
	now := timeline.Now()
	err := s.store.View(func(tx *state.Tx) (err error) {
		if choice, err = choose(tx, &c, a.User.ID, requested); err != nil {
			return err
		}
		level = tx.FeatureLevel()
		turn, err = tx.TurnFor(&c, a.User.ID, choice.Values, now)
		return orElse(err, choice.Invalid.Err())
	})
	own := choice.instance
	// An instance that is being removed is never revived, because it may have an outdated definition.
	if err != nil || choice.keeps || removing(&own) {
		return c.WorkloadOf(&own), err
	}
	if !choice.Confirmed(replaces) {
		return c.WorkloadOf(&own), ErrOtherValues
	}
	if choice.Replaces != "" && own.Interchangeable() && level >= state.ReleaseA3110a68 {
		// Users who kept their seats in the queue would block each other, and still reach the former values.
		_, err := s.cfg.Node.Propose(ctx, &state.SeatReleased{Instance: own.ID, User: a.User.ID, At: now})
		if err != nil {
			return c.Workload(), err
		}
	}
	if err = state.ErrNoPlace; own.ID != "" || turn.Free {
		own, err = s.requestInstance(ctx, a, &c, choice.Values)
	}
	if fault.CodeOf(err) != fault.Conflict {
		return c.WorkloadOf(&own), err
	}
	entry := &state.InstanceAwaited{Container: c.ID, User: a.User.ID, At: now}
	if level >= state.ReleaseA3110a68 {
		entry.Values = choice.Values
	}
	return c.Workload(), s.enqueue(ctx, &c, entry, turn, err)
}

func removing(in *state.Instance) bool {
	return in.Status.Action == state.Delete && in.Status.Pending()
}

func (s *Service) requestInstance(ctx context.Context, a auth.Actor, c *state.Container,
	values map[string]string) (state.Instance, error) {
	e := ContainerEvent(a, c, "container_task", "start a per-user instance of app {container}")
	e.Status = state.EventSubmit
	return timeline.Act[state.Instance](ctx, s.cfg.Timeline, &state.InstanceWanted{
		Container: c.ID,
		ID:        uuid.NewString(),
		User:      a.User.ID,
		UserName:  a.User.Name,
		Via:       cmp.Or(a.Via(), "[Proxy lobby]"),
		Time:      e.Time,
		Event:     e.ID,
		Values:    values,
		MaxOwn:    s.cfg.MaxOwnInstances(),
	}, e)
}

// renewEvery keeps most polls of a queue out of the log.
const renewEvery = state.QueuePatience / 3

// enqueue keeps a refused user's place in the queue and makes room. It returns the refusal if waiting cannot help.
func (s *Service) enqueue(ctx context.Context, c *state.Container, entry *state.InstanceAwaited, turn state.Turn,
	refusal error) error {
	if !errors.Is(refusal, state.ErrNoPlace) { // an unused instance may be holding the quota
		if underWay, err := s.makeRoom(ctx, c); err != nil || !underWay {
			return orElse(err, refusal)
		}
	}
	if entry.At.Sub(turn.Seen) >= renewEvery || turn.OtherValues {
		if _, err := s.cfg.Node.Propose(ctx, entry); err != nil {
			return err
		}
	}
	if turn.Ahead > 0 && !turn.Seen.IsZero() {
		return nil // the first in the queue makes room for all
	}
	_, err := s.makeRoom(ctx, c)
	return err
}

// OpenExactly is Open for callers that name parameters outside an app's URL, so an undeclared one is a mistake. It
// returns the complete values, which a queued caller must repeat.
func (s *Service) OpenExactly(ctx context.Context, a auth.Actor, id string, values map[string]string,
	replace bool) (map[string]string, error) {
	c, err := s.container(a, id, auth.ProxyContainer)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if c.Spec.Parameters[name] == "" {
			return nil, fault.Field("parameters", msg.New("This app has no parameter %s.", fmt.Sprintf("%.40q", name)))
		}
	}
	choice, err := s.Choose(a, id, values)
	if err != nil {
		return nil, err
	}
	replaces := ""
	if replace {
		replaces = AnySeat
	}
	_, err = s.Open(ctx, a, id, values, replaces)
	return choice.Values, err
}
