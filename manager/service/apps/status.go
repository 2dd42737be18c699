package apps

import (
	"kiosc/cluster/appstatus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// StatusReader returns the reader with which other services get the same statuses as this one.
func (s *Service) StatusReader(tx *state.Tx) *appstatus.Reader {
	return appstatus.NewReader(tx, s.cfg.Hosts)
}

// Statuses returns the statuses of apps by ID. It omits apps that do not exist or that the actor may not view.
func (s *Service) Statuses(a auth.Actor, ids []string) (map[string]appstatus.Status, error) {
	all := make(map[string]appstatus.Status, len(ids))
	err := s.store.View(func(tx *state.Tx) error {
		statuses := s.StatusReader(tx)
		for _, id := range ids {
			w, err := workloadFor(tx, a, id, auth.ViewContainer)
			if code := fault.CodeOf(err); err != nil && (code == fault.NotFound || code == fault.Forbidden) {
				continue
			}
			if err != nil {
				return err
			}
			if all[id], err = statuses.Of(new(w.Summary())); err != nil {
				return err
			}
		}
		return nil
	})
	return all, err
}

// instanceFailed distinguishes a crashed replica from a failed update, after which outdated instances still serve.
func instanceFailed(w *state.Workload, pool []state.Instance, r state.Rollout) bool {
	if r.Outcome != state.OutcomeFailed || r.Deployment {
		return false
	}
	serves, failed := false, false
	for i := range pool {
		switch in := &pool[i]; {
		case in.Status.Action == state.Delete:
		case in.Serves() && in.Round != w.Container.Round:
			return false
		case in.Serves():
			serves = true
		case in.Status.Differs() || in.Status.Starting() && in.Status.Retries > 0:
			failed = true
		}
	}
	return serves && failed
}
