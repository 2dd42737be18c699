// Package people has the use cases about who uses Kiosc: accounts, logins with a password, a directory or an OpenID
// provider, sessions and API tokens.
//
// It owns who an actor is, how long a login lasts, and what groups outside of Kiosc give. It knows no cookie and no
// page, and decides nothing about what somebody may do, which is manager/auth's table.
//
// What must always hold:
//   - Nobody becomes an actor without a proof that was checked here: a password, a session, an API token, a link to an
//     app, or the word of a directory or provider that the operator has set.
//   - The answer for an unknown user is that for a wrong password, and takes as long.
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
	Logger     *slog.Logger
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
