package importer

import (
	"context"
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// Start starts apps that have moved in, as the owners of their projects and within their quotas, for administrators.
// Those that somebody has acted on since are left alone.
func (s *Service) Start(ctx context.Context, a auth.Actor, containers []string) ([]client.ImportStart, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	if len(containers) > client.MaxImportStarts {
		return nil, fault.New(fault.Invalid, msg.New("Start at most %d apps at a time.", client.MaxImportStarts))
	}
	started := make([]client.ImportStart, 0, len(containers))
	for _, id := range containers {
		one := client.ImportStart{Container: id}
		var refused *fault.Error
		if err := s.start(ctx, id); errors.As(err, &refused) {
			one.Refused = refused.Sentence().String()
		} else if err != nil {
			return nil, err
		}
		started = append(started, one)
	}
	return started, nil
}

func (s *Service) start(ctx context.Context, id string) error {
	var owner state.User
	err := s.cfg.Node.Store().View(func(tx *state.Tx) error {
		c, ok, err := tx.Container(id)
		switch {
		case err != nil:
			return err
		case !ok || !tx.IsImported("container", id):
			return fault.New(fault.NotFound, "No imported app has this UUID.")
		case c.Status.Generation > 0:
			return fault.New(fault.Conflict, "It has already been started or stopped on this site.")
		}
		role, ok, err := tx.OwnerOf(c.Project)
		if err != nil || !ok {
			return err
		}
		owner, _, err = tx.User(role.User)
		return err
	})
	if err != nil {
		return err
	}
	if !owner.Active {
		return fault.New(fault.Conflict, msg.New("The project owner, %s, is deactivated.", owner.Name))
	}
	return s.cfg.Start(ctx, auth.Actor{User: owner}.Anywhere(), id)
}
