// Package data implements the use cases for data mounts: host directories and network shares that apps can mount.
//
// Invariants:
//   - Only administrators define data mounts, grant them to projects and see their sources.
//   - A system directory is never accepted as a source.
package data

import (
	"kiosc/cluster/appstatus"
	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/service/timeline"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Hosts    appstatus.Hosts // optional
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }
