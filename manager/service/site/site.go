// Package site implements the administrators' use cases: nodes, periodic tasks, settings, backups, Docker resources and
// key rotation. It authorizes requests and builds responses; the components that do the work are behind interfaces.
//
// Invariant: everything except this manager's own status and the site's branding requires an administrator.
package site

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/node/health"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	Node      *consensus.Node
	Health    *health.Health
	Timeline  *timeline.Timeline
	Cluster   Cluster
	Tasks     Tasks
	Resources Resources
	Rotations Rotations
	Backups   Backups
	Content   ContentStore
	// Recovery is optional.
	Recovery func(context.Context) (*Recovery, error)
	// UnencryptedBackups may change at any time.
	UnencryptedBackups func() BackupPolicy
	// Settings are all of this manager as it was started.
	Settings []Setting
	// Branding is what the institute shows on the pages; it may change at any time.
	Branding func() Branding
	// CheckSettings tells which values of the site's settings can't be used, with what to do about each in a sentence;
	// both by their variables.
	CheckSettings func(values map[string]string) (mistakes map[string]msg.Text)
	Logger        *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg   Config
	store *state.Store
	// lastBackup is the event of the backup that was last requested from this manager.
	lastBackup atomic.Pointer[state.Event]
}

// New makes a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }

// Stale tells whether what this manager shows may be out of date. Where that is because it is in touch with no leader,
// it can change nothing.
func (s *Service) Stale() bool { return s.cfg.Health.Stale() }

// Applied is how far this manager has applied what was changed, as Await takes it.
func (s *Service) Applied() uint64 { return s.store.AppliedIndex() }

// Await returns once this manager has applied what another one had before, or with ctx's error.
func (s *Service) Await(ctx context.Context, applied uint64) error {
	return s.store.WaitIndex(ctx, applied)
}

// Unready says in a sentence why no requests should be sent to this manager; empty where it can serve apps and pages,
// also without a leader.
func (s *Service) Unready() string { return s.cfg.Health.Unready().String() }

// leaderWait is how long CanChange waits, so that an election isn't taken for the loss of the majority.
const leaderWait = time.Second

// CanChange tells whether this manager knows a leader, without which nothing can be changed.
func (s *Service) CanChange(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return s.cfg.Node.WaitLeader(ctx) == nil
}
