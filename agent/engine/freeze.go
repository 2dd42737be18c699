package engine

import (
	"context"
	"errors"

	"github.com/docker/docker/api/types/container"
)

// Writers returns the instances that mount a volume and are running or frozen, by Docker id.
func (e *Engine) Writers(ctx context.Context, project, volume string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := e.mine()
	args.Add("label", labelContainer)
	args.Add("volume", e.volumeName(project, volume))
	found, err := e.docker.ContainerList(ctx, container.ListOptions{Filters: args})
	if err != nil {
		return nil, explain(err, "listing Docker containers")
	}
	writers := make(map[string]string)
	for _, c := range found {
		if c.State != container.StatePaused || e.Frozen(c.ID) {
			writers[c.ID] = c.Labels[labelContainer]
		}
	}
	return writers, nil
}

// Freeze pauses a Docker container for a snapshot. Until Thaw, it counts as running everywhere, so that the pause is
// not taken for a user's, and visitors wait instead of being refused. Thaw must follow even if Freeze fails.
func (e *Engine) Freeze(ctx context.Context, dockerID string) error {
	e.MarkFrozen(dockerID)
	return e.do(ctx, dockerID, callTimeout, "pausing the Docker container", func(ctx context.Context) error {
		return e.docker.ContainerPause(ctx, dockerID)
	})
}

// MarkFrozen takes over a Docker container that an earlier process has frozen.
func (e *Engine) MarkFrozen(dockerID string) { e.frozen.Store(dockerID, true) }

// Frozen reports whether the Docker container is paused for a snapshot.
func (e *Engine) Frozen(dockerID string) bool {
	_, frozen := e.frozen.Load(dockerID)
	return frozen
}

// Thaw ends a Freeze. It also succeeds if the Docker container is not paused or is gone.
func (e *Engine) Thaw(ctx context.Context, dockerID string) error {
	err := e.do(ctx, dockerID, callTimeout, "unpausing the Docker container", func(ctx context.Context) error {
		info, err := e.docker.ContainerInspect(ctx, dockerID)
		if err != nil || info.State == nil || !info.State.Paused {
			return err
		}
		return e.docker.ContainerUnpause(ctx, dockerID)
	})
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	e.frozen.Delete(dockerID)
	return nil
}
