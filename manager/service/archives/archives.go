// Package archives implements the use cases for version archives: exporting a published version, and importing one.
//
// Invariants:
//   - An export contains no secret value.
//   - An import is buffered on disk and validated completely before anything is stored, and committed in one command.
//   - An import stores content only under IDs that derive from it, and names no image.
package archives

import (
	"log/slog"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/versions"
)

// These limit the concurrent exports and imports of a manager.
const (
	maxTransfers     = 12
	maxUserTransfers = 3
)

// Resolver resolves settings for a Docker container outside Kiosc, as dispatch.Standalone does.
type Resolver func(spec.Spec) (wire.Spec, error)

// Config holds the dependencies of a Service.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	Apps     *apps.Service
	Files    *files.Service
	Versions *versions.Service
	Bundles  *bundlestore.Store
	Resolve  Resolver
	// FileHost is the host name in the URLs of small files. It is empty if the site has none.
	FileHost string
	// Address is the site's URL, if it is known.
	Address string
	// Binary is the path of Kiosc's own binary.
	Binary string
	Logger *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	cfg       Config
	store     *state.Store
	transfers *limiter.Limiter // by user ID
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), transfers: limiter.NewFair(maxTransfers, maxUserTransfers)}
}

// admit counts a transfer, which the caller ends with leave.
func (s *Service) admit(a auth.Actor) (leave func(), err error) {
	if leave, err = s.transfers.Try(a.User.ID); err != nil {
		return nil, fault.New(fault.TooMany, "Too many versions are being exported or imported. Try again in a few "+
			"minutes.")
	}
	return leave, nil
}
