package supply

import (
	"context"
	"io"
	"log/slog"
	"math"

	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/control/operation"
)

// Sources provide what no registry or Docker host has. Each is optional.
type Sources struct {
	// Images is the last source for an image.
	Images  imagecopy.Fallback
	Bundles Bundles
	// Without Dependencies, install commands are ignored.
	Dependencies Dependencies
}

// Bundles reads the content store; *bundlestore.Store does.
type Bundles interface {
	Open(ctx context.Context, blobs ...oci.Blob) io.ReadCloser
}

// Dependencies installs the packages of lock files; *install.Installer does.
type Dependencies interface {
	// Ensure returns the dependencies of an instance's revision for an image that the node has. It may take minutes.
	// progress does not block. Its error fails the start, and is shown to users.
	Ensure(ctx context.Context, node string, in *state.Instance, image transfer.ImageResult,
		progress func(msg.Text, int)) (b state.Bundle, needed bool, err error)
}

// Host is the leader's connection to a Docker host. It is the zero value for an unknown node.
type Host struct {
	// Session changes when the agent reconnects.
	Session uint64
	// Ready means that the agent has sent its inventory.
	Ready, DockerAway                  bool
	SupportsTransfers, SupportsBundles bool
}

func (h Host) runsImageJobs() bool { return h.Ready && h.SupportsTransfers && !h.DockerAway }

// App is the part of an instance or a container that selects its registry login.
type App struct {
	Project, Container string
	Spec               *spec.Spec
	Secrets            map[string][]byte
}

// AppOf returns the App of an instance.
func AppOf(in *state.Instance) App { return App{in.Project, in.Container, &in.Spec, in.Secrets} }

// Config holds the dependencies of a Supplier. None of its functions may block.
type Config struct {
	Sources
	Store  *state.Store
	Runner transfer.Runner
	// Term is the leader's Raft term.
	Term  uint64
	Host  func(node string) Host
	Login func(*state.Tx, App) (*wire.RegistryLogin, error)
	// Progress shows the current step for an instance. percent is -1 if it is unknown.
	Progress func(in *state.Instance, step msg.Text, percent int)
	// Changed is called when work has finished.
	Changed func()
	Logger  *slog.Logger
}

// Supplier works for one term of a leader. It is safe for concurrent use.
type Supplier struct {
	cfg    Config
	images *imagecopy.Supplier
	loads  *limiter.Limiter // by node

	copies     *operation.Group[errand, imageCopy]
	deliveries *operation.Group[errand, delivery]
	targets    *operation.Group[errand, struct{}]
	surveys    *operation.Group[string, []imagecopy.Holder] // by surveyKey
	rescues    *operation.Group[drain, rescuePass]
}

// errand identifies the work on one host for one action and placement of an instance.
type errand struct {
	container, instance, node string
	generation, placement     uint64
}

func errandOf(in *state.Instance, node string) errand {
	return errand{in.Container, in.ID, node, in.Status.Generation, in.Placement}
}

// New returns a Supplier whose work ends with ctx. The caller must call Run with the same context.
func New(ctx context.Context, cfg Config) *Supplier {
	return &Supplier{
		cfg:        cfg,
		images:     imagecopy.New(cfg.Runner, cfg.Images),
		loads:      limiter.New(math.MaxInt, maxLoads),
		copies:     operation.NewGroup[errand, imageCopy](ctx, cfg.Changed),
		deliveries: operation.NewGroup[errand, delivery](ctx, cfg.Changed),
		targets:    operation.NewGroup[errand, struct{}](ctx, cfg.Changed),
		surveys:    operation.NewGroup[string, []imagecopy.Holder](ctx, cfg.Changed),
		rescues:    operation.NewGroup[drain, rescuePass](ctx, cfg.Changed),
	}
}

// Run prunes the hosts' caches until ctx ends, and then waits for all work to stop.
func (s *Supplier) Run(ctx context.Context) {
	s.pruneBundles(ctx)
	s.copies.Wait()
	s.deliveries.Wait()
	s.targets.Wait()
	s.surveys.Wait()
	s.rescues.Wait()
}

// Has reports whether a host has what an instance's revision needs, and begins to bring it there if not. The node is
// either that of a pending start, whose order gets the addition, or the target of a drain.
func (s *Supplier) Has(in *state.Instance, node string) (a Addition, ok bool) {
	if node == in.Node {
		return s.hasForStart(in)
	}
	return a, s.hasForDrain(in, node)
}

// Retain cancels and forgets the work for all but the given instances, which are pending or must leave their hosts.
func (s *Supplier) Retain(lists ...[]state.Instance) {
	current := make(map[string]*state.Instance)
	for _, list := range lists {
		for i := range list {
			current[list[i].ID] = &list[i]
		}
	}
	s.retainStarts(current)
	s.targets.Retain(func(e errand, _ operation.Attempts[struct{}]) bool { return e.drains(current[e.instance]) })
	s.surveys.Retain(surveyIsRecent)
}

// progressOf shows the steps of an instance's work until ctx ends.
func (s *Supplier) progressOf(ctx context.Context, in *state.Instance) func(msg.Text, int) {
	return func(step msg.Text, percent int) {
		if ctx.Err() == nil {
			s.cfg.Progress(in, step, percent)
		}
	}
}

// copiesImages reports whether the cluster has reached the feature level for image jobs.
func (s *Supplier) copiesImages() bool {
	level, err := s.cfg.Store.FeatureLevel()
	return err == nil && level >= state.ReleaseA3110a68
}
