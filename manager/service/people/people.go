// Package people implements the use cases for accounts, login (password, LDAP, OpenID Connect), sessions and API
// tokens.
//
// It authenticates actors and maps external groups to roles. Permissions belong to manager/auth, and cookies to the
// callers.
//
// Invariants:
//   - An actor requires a credential verified here: a password, session, API token, signature or share link, or the
//     confirmation of a configured directory or provider.
//   - An unknown user gets the same response as a wrong password, in the same time.
package people

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/recorder"
	"kiosc/manager/external/oidc"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Sealer   auth.Sealer
	// Attempts slow the guessing of passwords, and of what else is guessed at this manager.
	Attempts *auth.Attempts
	// Directories are those that people log in with.
	Directories []DirectoryWithRules
	// OpenID is the provider at which people can log in, nil for none, and OpenIDRules what its groups give.
	OpenID      *oidc.Client
	OpenIDRules GroupRules
	// SessionLife is how long a login lasts at most, SessionIdle how long one that isn't used; 0 for the defaults.
	SessionLife, SessionIdle func() time.Duration
	// ShareLinks says that apps can be opened by links.
	ShareLinks func() bool
	// PublicVersions reports whether anyone can open public versions.
	PublicVersions func() bool
	Logger         *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg      Config
	store    *state.Store
	logins   *prometheus.CounterVec
	failures failures
	uses     *recorder.Recorder[credential]
}

// New makes a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), logins: newLogins(), uses: newUses(cfg)}
}
