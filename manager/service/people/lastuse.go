package people

import (
	"cmp"
	"context"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/control/recorder"
)

// The defaults of how long a login lasts.
const (
	DefaultSessionLife = 14 * 24 * time.Hour
	DefaultSessionIdle = 3 * 24 * time.Hour
	// MinSessionIdle is far more than it takes to tell the state of a use.
	MinSessionIdle = 30 * time.Minute
)

// SessionLife is how long a login lasts at most.
func (s *Service) SessionLife() time.Duration { return cmp.Or(s.cfg.SessionLife(), DefaultSessionLife) }

const (
	// reportUses is how soon the state hears of a new use.
	reportUses = 20 * time.Second
	// maxUses bounds what is remembered, about 100 bytes each. Above it uses are dropped, and such a login may end early.
	maxUses = 50_000
)

// credential is a session or an API token, by its hash.
type credential struct {
	hash string
	api  bool
}

// newUses remembers when sessions and API tokens were used through this manager.
func newUses(cfg Config) *recorder.Recorder[credential] {
	return recorder.New(recorder.Config[credential]{
		Of:    "last use of sessions and API tokens",
		Max:   maxUses,
		Every: reportUses,
		Report: func(ctx context.Context, batch []recorder.Span[credential]) error {
			c := &state.CredentialsUsed{}
			for _, s := range batch {
				use := state.CredentialUse{Hash: []byte(s.Key.hash), At: s.Last}
				if s.Key.api {
					c.Tokens = append(c.Tokens, use)
				} else {
					c.Sessions = append(c.Sessions, use)
				}
			}
			_, err := cfg.Node.Propose(ctx, c)
			return err
		},
		Batch:  state.MaxCredentialUses,
		Logger: cfg.Logger,
	})
}

// idleEnd is until when a session lasts that isn't used any more: to its end, or until it was idle for too long.
func (s *Service) idleEnd(hash []byte, g grant) time.Time {
	last := g.used
	if here := s.uses.Last(credential{string(hash), false}); here.After(last) {
		last = here
	}
	idle := last.Add(cmp.Or(s.cfg.SessionIdle(), DefaultSessionIdle))
	if idle.Before(g.until) {
		return idle
	}
	return g.until
}

// RecordUses reports when sessions and API tokens were used, until ctx ends, and then the rest.
func (s *Service) RecordUses(ctx context.Context) error { return s.uses.Run(ctx) }
