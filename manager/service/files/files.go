// Package files has the use cases about small files and folders of projects, and takes uploads.
//
// It owns who may see and change which file, and how an upload gets into the state. It serves no container: agents
// fetch what containers ask for themselves.
//
// What must always hold:
//   - An upload holds one chunk in memory, and what didn't become a file's content is dropped.
//   - A file in a project that the actor has no role in answers as if it didn't exist.
package files

import (
	"log/slog"

	"kiosc/cluster/consensus"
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
	uploads *uploads
}

// New makes a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), uploads: newUploads()}
}
