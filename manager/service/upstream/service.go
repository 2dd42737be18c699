package upstream

import (
	"log/slog"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	Settings
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Site     *site.Service
	Sealer   auth.Sealer
	// Attempts slow the guessing of target sites' secrets.
	Attempts *auth.Attempts
	// LocalUsers says that users with a password of the upstream site's own are taken over who are here.
	LocalUsers func() bool
	Logger     *slog.Logger
}

// Service has the use cases of administrators about the upstream site and the target sites, and answers the latter. It
// is safe for use by many goroutines.
type Service struct {
	cfg     Config
	store   *state.Store
	answers chan struct{} // one taken for each answer to a target site
}

// New makes a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), answers: make(chan struct{}, maxAnswers)}
}
