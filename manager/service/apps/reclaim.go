package apps

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// maxReclaims bounds the work of one request. Users in the queue repeat theirs.
const maxReclaims = 10

// makeRoom frees the capacity that a container's queue needs, and reports whether an instance is being removed for it.
func (s *Service) makeRoom(ctx context.Context, c *state.Container) (underWay bool, err error) {
	if _, err := s.releaseRevoked(ctx, c); err != nil {
		return false, err
	}
	connected := func(id string) bool { return s.cfg.Hosts.Visits(id) > 0 }
	for range maxReclaims {
		var next state.Reclaim
		err = s.store.View(func(tx *state.Tx) (err error) {
			next, err = tx.NextReclaim(c, timeline.Now(), connected)
			return err
		})
		if err != nil || next.Instance.ID == "" {
			return underWay || next.Pending, err
		}
		if underWay, err = s.reclaim(ctx, next, c.ID); err != nil {
			return false, err
		}
	}
	return underWay, nil
}

func (s *Service) reclaim(ctx context.Context, r state.Reclaim, forContainer string) (bool, error) {
	e := r.Instance.Event(uuid.NewString(), "instance_reclaimed",
		msg.New("remove an instance of app {container} for waiting users. %s", r.Reason), timeline.Now())
	e.Status = state.EventOK
	return timeline.Act[bool](ctx, s.cfg.Timeline,
		&state.InstanceReclaimed{Instance: r.Instance.ID, Container: forContainer, At: e.Time}, e)
}

// ReleaseSeats is the periodic task that frees capacity outside the queues, such as quotas and reservations.
func (s *Service) ReleaseSeats(ctx context.Context) (summary msg.Text, err error) {
	var containers []state.Container
	var starved bool
	err = s.store.View(func(tx *state.Tx) (err error) {
		// Earlier levels have no command that reclaims a seat.
		if starved, err = tx.Starved(timeline.Now()); err != nil || tx.FeatureLevel() < state.ReleaseA3110a68 {
			return err
		}
		return tx.EachContainer(func(c state.Container) bool {
			if c.Spec.SeatsPerInstance() > 0 && c.Status.Active() {
				containers = append(containers, c)
			}
			return true
		})
	})
	released := 0
	for i := 0; i < len(containers) && err == nil; i++ {
		var n int
		if n, err = s.releaseRevoked(ctx, &containers[i]); err == nil && starved {
			err = s.removeAbandoned(ctx, &containers[i])
		}
		released += n
	}
	return msg.New("Seats released: %d", released), err
}

func (s *Service) removeAbandoned(ctx context.Context, c *state.Container) error {
	var list []state.Reclaim
	err := s.store.View(func(tx *state.Tx) (err error) {
		list, err = tx.Abandoned(c, timeline.Now())
		return err
	})
	for i := 0; i < len(list) && err == nil; i++ {
		_, err = s.reclaim(ctx, list[i], "")
	}
	return err
}

// releaseRevoked releases the seats of users who can no longer open the app. It asks for the permission instead of
// reacting to commands, because roles also come from categories, groups and the upstream site.
func (s *Service) releaseRevoked(ctx context.Context, c *state.Container) (released int, err error) {
	var revoked []state.Seat
	err = s.store.View(func(tx *state.Tx) error {
		seats, err := tx.SeatsOf(c.ID)
		// Earlier levels have no command that releases a seat.
		if err != nil || tx.FeatureLevel() < state.ReleaseA3110a68 {
			return err
		}
		for _, seat := range seats {
			allowed, unreadable := s.mayOpen(tx, c, seat)
			if err = errors.Join(err, unreadable); !allowed {
				revoked = append(revoked, seat)
			}
		}
		return err
	})
	for i := 0; i < len(revoked) && err == nil; i++ {
		seat := revoked[i]
		e := ContainerEvent(auth.Actor{}, c, "seat_released",
			msg.New("release the seat of %s in app {container}: the user no longer has access", seat.UserName))
		var done bool
		done, err = timeline.Act[bool](ctx, s.cfg.Timeline,
			&state.SeatReleased{Instance: seat.Instance, User: seat.User, At: e.Time}, e)
		if done {
			released++
		}
	}
	return released, err
}

// mayOpen reports whether the holder of a seat could open the app from some address.
func (s *Service) mayOpen(tx *state.Tx, c *state.Container, seat state.Seat) (allowed bool, err error) {
	var a auth.Actor
	if state.CameByLink(seat.UserName) {
		allowed, err = tx.VisitsByLink(seat.User, time.Now())
		enabled := s.cfg.ShareLinks
		if state.CameInPublic(seat.UserName) {
			enabled = s.cfg.PublicVersions
		}
		allowed, a.App = allowed && enabled(), c.ID
	} else {
		a.User, _, err = tx.User(seat.User)
		allowed = a.User.Active
	}
	if err != nil || !allowed {
		return false, err
	}
	if _, err = ContainerFor(tx, a.Anywhere(), c.ID, auth.ProxyContainer); fault.CodeOf(err) == fault.Internal {
		return false, err
	}
	return err == nil, nil
}
