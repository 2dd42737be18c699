// Package imagearchive keeps the images that containers use in the content store, and loads them onto Docker hosts that
// can get them nowhere else. It also owns the store's section for images, which includes pushed ones and bundles.
//
// Invariants:
//   - The manager computes every digest. A host's image must match the ID or digest that the project has recorded.
//   - A project's record lists only blobs that were read in full for that project.
//   - A blob is deleted only after the state has condemned it, which blocks its upload.
//   - A blob that is marked as damaged is never reused. Only verified content clears the mark.
package imagearchive

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// maxLoads limits the images that are sent to hosts concurrently.
const maxLoads = 4

// Node is this manager's part in the Raft cluster; *consensus.Node is one.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Store() *state.Store
}

// Config holds the dependencies of an Archive.
type Config struct {
	Node  Node
	Hosts transfer.Runner
	// Store returns the content store, or a user-facing error.
	Store func(context.Context) (blob.Store, error)
	// Enabled reports whether images in use are archived automatically.
	Enabled func() bool
	Logger  *slog.Logger
}

// Archive is safe for concurrent use, except that calls of Run must not overlap.
type Archive struct {
	cfg   Config
	state *state.Store
	loads chan struct{}
	// examining is the lock of examineBatch.
	examining chan struct{}

	failures       map[wantedKey]failure
	repairs        map[wantedKey]failure // by the manifest's digest or the bundle's ID
	checked        time.Time             // when the blobs of images in use were last looked for
	bundlesExpired time.Time
}

// New returns an Archive.
func New(cfg Config) *Archive {
	return &Archive{
		cfg:       cfg,
		state:     cfg.Node.Store(),
		loads:     make(chan struct{}, maxLoads),
		examining: make(chan struct{}, 1),
	}
}

var errNoStream = errors.New("the agent has opened no stream")

// stream runs a job that opens exactly one data stream.
func (a *Archive) stream(ctx context.Context, node string, job transfer.Job,
	serve func(context.Context, *transfer.Stream) error) error {
	var opened atomic.Bool
	once := func(ctx context.Context, s *transfer.Stream) error {
		if opened.Swap(true) {
			return errors.New("the agent has opened a second stream")
		}
		return serve(ctx, s)
	}
	err := a.cfg.Hosts.Run(ctx, node, transfer.Call{Job: job, Stream: once})
	if err == nil && !opened.Load() {
		return errNoStream
	}
	return err
}
