package apps

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// pruneTimeout is how long a sweep waits for the Docker hosts, which is less than an admin command may take.
const pruneTimeout = 20 * time.Second

// RemoveStopped deletes all containers that have exited, with their logs and volumes, for administrators. Without
// remove it only lists them.
func (s *Service) RemoveStopped(ctx context.Context, a auth.Actor, remove bool) ([]client.CleanupResult, error) {
	return s.prune(ctx, a, state.Delete, remove, func(c *state.Container) bool {
		return c.Status.State == state.Exited && !c.Status.Pending() && c.Version == nil
	})
}

// StopAll stops all containers that run, are paused or are on their way there, for administrators.
func (s *Service) StopAll(ctx context.Context, a auth.Actor) ([]client.CleanupResult, error) {
	return s.prune(ctx, a, state.Stop, true, func(c *state.Container) bool {
		return new(c.Workload()).Allowed(state.Stop)
	})
}

// prune asks for an action on all containers that are wanted, and waits a while for it to be done. One that is refused
// doesn't keep the others. Those for which the same was asked before, and that still wait for it, count as well, so
// that a sweep can be repeated until all is done.
func (s *Service) prune(ctx context.Context, a auth.Actor, action state.Action, really bool,
	wanted func(*state.Container) bool) ([]client.CleanupResult, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	views, err := s.AllAwake(a)
	if err != nil {
		return nil, err
	}
	waits := func(view ContainerView) bool { // a pool is exited before its instances are gone
		return view.Status().Action == action && (view.Status().Pending() ||
			view.Status().State == state.Exited && view.Status().Generation > 0 &&
				view.Rollout.Outcome != state.OutcomeSucceeded && !view.Rollout.Deployment)
	}
	views = slices.DeleteFunc(views, func(view ContainerView) bool { return !waits(view) && !wanted(&view.Container) })
	var fates map[string]state.VolumeFate
	if action == state.Delete {
		if fates, err = s.VolumeFates(views); err != nil {
			return nil, err
		}
	}
	results := []client.CleanupResult{}
	for _, view := range views {
		one := client.CleanupResult{ID: view.ID, Title: view.Spec().Title, Project: view.ProjectTitle,
			State: view.Workload.Status().Shown().String(), AppStatus: string(view.AppStatus)}
		fate := fates[view.ID]
		one.DeletedVolumes, one.KeptVolumes = fate.Deleted, slices.Concat(fate.Kept, fate.Personal)
		one.SavedVolumes = fate.Saved
		if really && !waits(view) {
			_, err := s.Act(ctx, a, view.ID, action)
			var refused *fault.Error
			switch {
			case errors.As(err, &refused):
				one.Detail = refused.Message.String()
			case err != nil:
				return results, err
			}
		}
		results = append(results, one)
	}
	slices.SortStableFunc(results, func(a, b client.CleanupResult) int {
		return strings.Compare(a.Project+"\x00"+a.Title, b.Project+"\x00"+b.Title)
	})
	if !really {
		return results, nil
	}
	return results, s.awaitPruned(ctx, a, results)
}

// awaitPruned waits until what a sweep has asked for is done, and says of each container that isn't what it waits for.
func (s *Service) awaitPruned(ctx context.Context, a auth.Actor, results []client.CleanupResult) error {
	changed, stop := s.store.Watch(state.TopicPending)
	defer stop()
	patience := time.NewTimer(pruneTimeout)
	defer patience.Stop()
	for last := false; ; {
		waiting := false
		for i := range results {
			one := &results[i]
			if one.Done || one.Detail != "" {
				continue
			}
			if err := s.refreshResult(a, one, last); err != nil {
				return err
			}
			waiting = waiting || !one.Done && one.Detail == ""
		}
		if !waiting {
			return nil
		}
		select {
		case <-changed:
		case <-patience.C:
			last = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// refreshResult finds out how the action on a container has ended, or with last what it still waits for.
func (s *Service) refreshResult(a auth.Actor, one *client.CleanupResult, last bool) error {
	view, err := s.Container(a, one.ID)
	switch {
	case fault.CodeOf(err) == fault.NotFound:
		one.Done = true
	case err != nil:
		return err
	case view.Rollout.Outcome == state.OutcomeFailed:
		one.Detail = "The action failed. " + cmp.Or(view.Rollout.Reason.String(), "See the app's log for details.")
	case view.Rollout.Outcome != state.OutcomePending:
		one.Done = true
	case last:
		one.Detail = "The action is still in progress. " + view.Step.String()
	}
	return nil
}
