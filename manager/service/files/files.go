// Package files implements the use cases for small files, folders and uploads. Containers download files through their
// agent instead (agent/content).
//
// Invariants:
//   - An upload holds one chunk in memory, and incomplete uploads are discarded.
//   - A file in a project in which the actor has no role is reported as not found.
package files

import (
	"log/slog"

	"kiosc/cluster/consensus"
	"kiosc/cluster/limiter"
	"kiosc/cluster/state"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	// Settings are those of now; only their Limits change.
	Settings func() Settings
	Node     *consensus.Node
	Timeline *timeline.Timeline
	// Scarce tells whether managers have too little room on their disks for files; nil for never.
	Scarce func() bool
	Logger *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg     Config
	store   *state.Store
	uploads *limiter.Limiter // by user ID
}

// New makes a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), uploads: limiter.NewFair(maxUploads, maxUserUploads)}
}
