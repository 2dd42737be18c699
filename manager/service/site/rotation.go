package site

import (
	"context"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// Rotations replace the cluster's certificate authority and its key.
type Rotations interface {
	// Begin makes what is to follow, and the rotation with the event that tells of it part of the state.
	Begin(ctx context.Context, r state.Rotation, e state.Event) error
}

// MaxOverlap is the longest time that a rotation's overlap can be given.
const MaxOverlap = 24 * time.Hour

// RotateInput says what is to be replaced.
type RotateInput struct {
	Of state.RotationOf
	// Overlap is how long at least what the old one has made counts beside the new one.
	Overlap time.Duration
	// LeftBehind names nodes that the rotation doesn't wait for, as Node does.
	LeftBehind []string
}

// Rotate begins to replace the cluster's CA or its key, for administrators. Where that is under way already it only
// leaves nodes behind. It returns how far the rotation is.
func (s *Service) Rotate(ctx context.Context, a auth.Actor, in RotateInput) (out client.RotationStatus, err error) {
	if err := a.CheckAdmin(); err != nil {
		return out, err
	}
	if in.Overlap < 0 || in.Overlap > MaxOverlap {
		return out, fault.New(fault.Invalid, "Specify an overlap between 0 and 24 hours.")
	}
	var left []string
	for _, name := range in.LeftBehind {
		node, err := s.findNode(a, name, dispensable, (*state.Tx).Managers)
		if err != nil {
			return out, err
		}
		left = append(left, node.ID)
	}
	if err := s.rotate(ctx, a, in, left); err != nil {
		return out, err
	}
	status, err := s.cfg.Cluster.Cluster()
	if err == nil && status.Rotation != nil {
		out = *status.Rotation
	}
	return out, err
}

func (s *Service) rotate(ctx context.Context, a auth.Actor, in RotateInput, left []string) error {
	var r state.Rotation
	err := s.store.View(func(tx *state.Tx) (err error) {
		r, _, err = tx.Rotation()
		return err
	})
	if err != nil {
		return err
	}
	if !r.UnderWay() || r.Of != in.Of {
		r = state.Rotation{
			ID:        uuid.NewString(),
			Of:        in.Of,
			StartedAt: timeline.Now(),
			StartedBy: a.User.Name,
			Overlap:   in.Overlap,
		}
		e := r.Event()
		e.Via = a.Via()
		if err := s.cfg.Rotations.Begin(ctx, r, e); err != nil {
			return err
		}
		s.cfg.Logger.Info("rotation started", "of", r.Of, "by", r.StartedBy)
	}
	if len(left) == 0 {
		return nil
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "rotate_leave_behind", "skip nodes in the rotation")
	e.Extra = map[string]string{"nodes": timeline.ShortList(in.LeftBehind)}
	_, err = timeline.Act[state.Rotation](ctx, s.cfg.Timeline, &state.NodesLeftBehind{Rotation: r.ID, Nodes: left}, e)
	return err
}
