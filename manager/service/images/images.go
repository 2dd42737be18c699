// Package images implements the use cases for images: the site's allowlist, registry credentials, and image lookup.
//
// Invariants:
//   - A registry password never appears in a response, and is stored only sealed.
//   - A lookup contacts only registries that a Docker host has pulled from before.
package images

import (
	"log/slog"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Apps     *apps.Service
	Sealer   auth.Sealer
	Checker  Checker // nil disables lookups on Docker hosts
	Logger   *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
	cache cache
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }
