// Package templates implements the use cases for container templates of projects and of the site.
//
// Invariants:
//   - A template that the actor may not view is reported as not found.
//   - A template never stores the value of a secret key.
package templates

import (
	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Apps     *apps.Service
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }
