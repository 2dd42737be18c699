package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// noteOrphans makes part of the state what the host is told to remove, and tells the timeline of what it has removed.
// That is in the state and not in this leader's memory, so that the next one tells of what this one has begun, and
// neither tells twice.
func (s *orderStream) noteOrphans(ctx context.Context, inv *wire.Inventory, d *difference) error {
	for _, o := range d.orphans {
		if slices.Contains(d.noted, o) {
			continue
		}
		if _, err := s.d.node.Propose(ctx, &state.OrphanNoted{Orphan: o}); err != nil {
			return fmt.Errorf("recording an orphaned Docker container: %w", err)
		}
	}
	for _, o := range d.noted {
		if slices.Contains(d.orphans, o) {
			continue
		}
		if err := s.orphanGone(ctx, o, inv); err != nil {
			return fmt.Errorf("recording the removal of a Docker container: %w", err)
		}
	}
	return nil
}

// orphanGone drops the note of an orphan. One that is still there belongs there again, which is no news for people.
func (s *orderStream) orphanGone(ctx context.Context, o state.Orphan, inv *wire.Inventory) (err error) {
	var command state.Command = &state.OrphanNoted{Orphan: o, Gone: true}
	if !slices.ContainsFunc(inv.Containers, func(at wire.Observed) bool { return at.DockerID == o.DockerID }) {
		if command, err = s.orphanRemoved(o, command); err != nil {
			return err
		}
	}
	_, err = s.d.node.Propose(ctx, command)
	return err
}

// orphanRemoved has the timeline tell that an orphan was removed: that of its container's project, or of the site where
// there is no such container any more.
func (s *orderStream) orphanRemoved(o state.Orphan, command state.Command) (state.Command, error) {
	var e state.Event
	err := s.d.store.View(func(tx *state.Tx) error {
		w, known, err := tx.Workload(o.Container)
		if err != nil {
			return err
		}
		c := w.Container
		if !known {
			c.ID, c.Spec.Title = o.Container, o.Container
		}
		e = c.Event(uuid.NewString(), "orphan_removed",
			"remove the orphaned Docker container {docker} of app {container} from the Docker host "+
				"{node}", time.Now().UTC())
		n, _, err := tx.Node(s.node)
		e.Objects = append(e.Objects, state.EventObject{
			Label: "docker",
			Name:  o.DockerID[:min(len(o.DockerID), 12)],
			Model: "DockerContainer",
			ID:    o.DockerID,
		},
			state.EventObject{Label: "node", Name: n.Name, Model: "Node", ID: n.ID})
		return err
	})
	if err != nil {
		return nil, err
	}
	return state.Record(e, command)
}
