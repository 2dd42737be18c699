package engine

import (
	"context"
	"errors"
	"hash/crc32"
	"sync"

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

// FreezeReason is why a Docker container is frozen. It stays frozen while any reason remains.
type FreezeReason uint8

// The reasons.
const (
	ForSnapshot FreezeReason = 1 << iota
	ForSuspension
)

// freezes records the frozen Docker containers.
type freezes struct {
	// calls serializes the Docker calls for each container.
	calls [256]sync.Mutex

	mu      sync.Mutex
	reasons map[string]FreezeReason // by Docker ID
}

func (f *freezes) lock(dockerID string) (unlock func()) {
	l := &f.calls[byte(crc32.ChecksumIEEE([]byte(dockerID)))]
	l.Lock()
	return l.Unlock
}

// change adds and removes reasons, and returns the previous ones.
func (f *freezes) change(dockerID string, add, remove FreezeReason) (before FreezeReason) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.reasons[dockerID]
	switch after := before&^remove | add; {
	case after == 0:
		delete(f.reasons, dockerID)
	case f.reasons == nil:
		f.reasons = map[string]FreezeReason{dockerID: after}
	default:
		f.reasons[dockerID] = after
	}
	return before
}

// Freeze pauses a Docker container. Until Thaw, it counts as running everywhere, so that the pause is not taken for a
// user's, and visitors wait instead of being refused. Thaw must follow even if Freeze fails.
func (e *Engine) Freeze(ctx context.Context, dockerID string, why FreezeReason) error {
	defer e.freezes.lock(dockerID)()
	others := e.freezes.change(dockerID, why, 0) &^ why
	return e.do(ctx, dockerID, callTimeout, "pausing the Docker container", func(ctx context.Context) error {
		if others != 0 {
			if paused, err := e.paused(ctx, dockerID); err != nil || paused {
				return err
			}
		}
		return e.docker.ContainerPause(ctx, dockerID)
	})
}

func (e *Engine) paused(ctx context.Context, dockerID string) (bool, error) {
	info, err := e.docker.ContainerInspect(ctx, dockerID)
	return err == nil && info.State != nil && info.State.Paused, err
}

// MarkFrozen takes over a Docker container that an earlier process has frozen.
func (e *Engine) MarkFrozen(dockerID string, why FreezeReason) { e.freezes.change(dockerID, why, 0) }

// Frozen reports whether the Docker container is between Freeze and Thaw.
func (e *Engine) Frozen(dockerID string) bool { return e.freezes.change(dockerID, 0, 0) != 0 }

// Thaw ends a Freeze. It also succeeds if the Docker container is not paused or is gone.
func (e *Engine) Thaw(ctx context.Context, dockerID string, why FreezeReason) error {
	defer e.freezes.lock(dockerID)()
	if e.freezes.change(dockerID, 0, 0)&^why == 0 {
		err := e.do(ctx, dockerID, callTimeout, "unpausing the Docker container", func(ctx context.Context) error {
			if paused, err := e.paused(ctx, dockerID); err != nil || !paused {
				return err
			}
			return e.docker.ContainerUnpause(ctx, dockerID)
		})
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	e.freezes.change(dockerID, 0, why)
	return nil
}
