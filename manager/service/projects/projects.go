// Package projects implements the use cases for projects, categories, members, roles, invites and quotas. A project's
// contents belong to packages apps, templates and files.
//
// Invariant: a project in which the actor has no role is reported as not found.
package projects

import (
	"log/slog"
	"time"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/state"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	Store    *state.Store
	Timeline *timeline.Timeline
	Hosts    appstatus.Hosts // optional
	// CreatesHere says that people may create projects here at all, and not only at an upstream site.
	CreatesHere bool
	// FilesOff says that projects have no small files.
	FilesOff bool
	// DelegateLimit is how many delegates a project may have; 0 for any number.
	DelegateLimit func() int
	// InviteLife is how long an invite is valid; 0 for DefaultInviteLife.
	InviteLife func() time.Duration
	// LocalUsers says that the invited may make an account with a password of Kiosc's own.
	LocalUsers func() bool
	// AdminSignUp says that those invited by an administrator may do so even without LocalUsers.
	AdminSignUp func() bool
	// Mail sends the links of invites; nil where the site has no mail server.
	Mail   Mailer
	Logger *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg   Config
	store *state.Store
}

// New makes a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Store} }
