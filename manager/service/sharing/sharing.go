// Package sharing implements share links, which give people without an account access to one app, review links,
// and public versions.
//
// Invariants:
//   - Only hashes of link secrets and passwords are stored, and guessing is rate limited.
//   - A review link reveals neither the app's authors to reviewers nor the current day's visits to the authors.
//   - A public version is a link without a secret or an expiry. Only MakePublic and MakePrivate change it.
package sharing

import (
	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	People   *people.Service
	Apps     *apps.Service
	// ShareLinks and PublicVersions report whether the site allows them.
	ShareLinks, PublicVersions func() bool
	// MaxLinkDays is the maximum lifetime of a link; 0 selects DefaultLinkDays.
	MaxLinkDays func() int
	// Attempts rate limits the guessing of links.
	Attempts *auth.Attempts
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
	// visits is separate from Config.Attempts, so that visitors cannot crowd out logins.
	visits auth.Attempts
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }
