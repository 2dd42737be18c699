package apps

import (
	"context"

	"kiosc/cluster/state"
)

// keepFromCheck keeps the scheduled check from stopping a version that a user is now waiting for.
func (s *Service) keepFromCheck(ctx context.Context, c *state.Container) error {
	var check state.VersionCheck
	err := s.store.View(func(tx *state.Tx) (err error) {
		check, err = tx.VersionCheck(c.ID)
		return err
	})
	if err == nil && check.Trial.Workload != "" {
		_, err = s.cfg.Node.Propose(ctx, &state.VersionRequested{Container: c.ID})
	}
	return err
}
