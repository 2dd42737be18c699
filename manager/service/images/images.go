// Package images implements the use cases for images: the site's allowlist, registry credentials, image lookup, and
// pushed images.
//
// Invariants:
//   - A registry password never appears in a response, and is stored only sealed.
//   - A lookup contacts only registries that a Docker host has pulled from before.
//   - A push names only blobs that its project has sent, and its responses do not depend on other projects' blobs.
package images

import (
	"context"
	"log/slog"

	"kiosc/cluster/blob"
	"kiosc/cluster/consensus"
	"kiosc/cluster/limiter"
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
	// Content returns the content store, or a user-facing error.
	Content func(context.Context) (blob.Store, error)
	Logger  *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg     Config
	store   *state.Store
	cache   cache
	uploads *limiter.Limiter // by user, and by user and project
	// finishing is a semaphore for FinishPush.
	finishing chan struct{}
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		cfg:       cfg,
		store:     cfg.Node.Store(),
		uploads:   limiter.NewFair(maxUploads, maxUserUploads, maxProjectUploads),
		finishing: make(chan struct{}, maxFinishing),
	}
}
