package apps

import (
	"context"
	"sync"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

const (
	// MaxSelection is how many containers one request may act on.
	MaxSelection = 500
	// bulkAtOnce is how many of them are under way at a time. More would only wait for the same log.
	bulkAtOnce = 16
)

// BulkActions are the actions that may be asked for on a selection.
var BulkActions = []state.Action{state.Start, state.Stop, state.Restart, state.Delete}

// Outcome is what became of an action on one of a selection.
type Outcome struct {
	Container string // id
	Title     string // empty where the actor sees no such container
	Err       error
	// Volumes says what a deletion does to the container's volumes.
	Volumes state.VolumeFate
}

// ActAll asks for an action on each container of a selection, by itself: some may be refused while others are done. It
// returns once the wishes are stored, also of deletions. The outcomes are in the order of ids; one that is named twice
// has one outcome.
func (s *Service) ActAll(ctx context.Context, a auth.Actor, ids []string, action state.Action) ([]Outcome, error) {
	known := false
	for _, b := range BulkActions {
		known = known || b == action
	}
	switch {
	case !known:
		return nil, fault.New(fault.Invalid, "The bulk action must be start, stop, restart or delete.")
	case len(ids) == 0:
		return nil, fault.New(fault.Invalid, "Select at least one app.")
	case len(ids) > MaxSelection:
		return nil, fault.New(fault.Invalid, msg.New("Select at most %d apps.", MaxSelection))
	}
	var outcomes []Outcome
	seen := make(map[string]bool, len(ids))
	for _, id := range ids {
		if !seen[id] {
			seen[id] = true
			outcomes = append(outcomes, Outcome{Container: id})
		}
	}
	if action == state.Delete {
		if err := s.addVolumeFates(a, outcomes); err != nil {
			return nil, err
		}
	}
	slots := make(chan struct{}, bulkAtOnce)
	var running sync.WaitGroup
	for i := range outcomes {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			one := &outcomes[i]
			if c, err := s.container(a, one.Container, auth.ViewContainer); err == nil {
				one.Title = c.Spec.Title
			}
			_, one.Err = s.Act(ctx, a, one.Container, action)
		})
	}
	running.Wait()
	return outcomes, nil
}
