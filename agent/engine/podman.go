package engine

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/docker/api/types"
)

// IsPodman reports whether the engine is Podman's Docker-compatible service, which Kiosc does not support.
func (e *Engine) IsPodman() bool { return e.podman }

func (e *Engine) detectPodman(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	version, err := e.docker.ServerVersion(ctx)
	e.podman = slices.ContainsFunc(version.Components, func(c types.ComponentVersion) bool {
		return strings.HasPrefix(c.Name, "Podman")
	})
	return explain(err, "reading Docker's version")
}
