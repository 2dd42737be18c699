package contentstore

import (
	"context"
	"slices"
	"sync"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// Below feature level 7, a verification or migration is in the memory of the manager that runs it, which may be too old
// to have operations. This file can be deleted when upgrades from level 6 are no longer supported.

const (
	methodStart = "store-start"
	methodList  = "store-jobs"
)

// startAt starts a request on another manager. The call has no event, so the timeline lacks the outcome.
func (s *Service) startAt(ctx context.Context, manager string, in request, by origin) (out client.StoreJob, err error) {
	if in.Kind == kindMigrate {
		if _, err := s.cfg.Node.Propose(ctx, &state.Recorded{Event: *by.event}); err != nil {
			return out, err
		}
	}
	err = s.cfg.Call(ctx, manager, methodStart, in, &out)
	return out, err
}

func (s *Service) serveStart(ctx context.Context, in request) (client.StoreJob, error) {
	if s.kinds[kindPrefix+in.Kind] == nil {
		return client.StoreJob{}, errUnknownRequest
	}
	return s.start(ctx, s.cfg.Node.ID(), true, in, origin{})
}

func (s *Service) serveList(ctx context.Context, _ struct{}) ([]client.StoreJob, error) {
	list, err := s.operations(ctx, true)
	self := s.nameOf(s.cfg.Node.ID())
	return slices.DeleteFunc(list, func(o client.StoreJob) bool { return o.Manager != self }), err
}

// legacyOperations returns the verifications and migrations of the other reachable managers, each one's newest first.
func (s *Service) legacyOperations(ctx context.Context) []client.StoreJob {
	if s.cfg.Operations.Recorded() {
		return nil
	}
	members, _ := s.others() // it fails only while this manager stops
	lists := make([][]client.StoreJob, len(members))
	ctx, cancel := context.WithTimeout(ctx, probeTimeout/2)
	defer cancel()
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { s.cfg.Call(ctx, m.ID, methodList, struct{}{}, &lists[i]) })
	}
	asking.Wait()
	return slices.Concat(lists...)
}
