// Package install provides the dependencies of deployed code. On the leader, it runs a revision's install command, or
// the builder of its environment, on a Docker host as an operation, and stores the result as a bundle.
//
// Invariants:
//   - The result of a command depends only on the lock file, the command, the image and the last requested update, from
//     which its ID derives. That of a build depends on the plan and on the app's previous environment instead.
//   - An installation gets no code, variables, secrets or volumes of the app.
//   - A host never gets dependencies that are known to be for another CPU architecture.
//   - A project runs each installation once, however many instances need it concurrently. A failure is not stored.
//   - An installation runs only while a start waits for it. A start that finds its dependencies adds no operation.
//   - A start with the image of its revision gets the dependencies that the revision has recorded. A built
//     environment does not depend on the image's content.
//   - Neither the command nor the agent is trusted: the output and the files are limited and validated.
package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"time"

	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/operation"
)

// Limits of an installation.
const (
	MaxSize    int64 = 8 << 30     // of the result
	MaxDisk    int64 = 2 * MaxSize // including downloads and temporary files
	MaxEntries       = 500_000
)

// checkTimeout keeps a content store outage from delaying a start whose host has the dependencies.
const checkTimeout = 2 * time.Second

// Config holds the dependencies of an Installer.
type Config struct {
	Node       bundlestore.Node
	Operations *operation.Executor
	Hosts      transfer.Runner
	Bundles    *bundlestore.Store
	// Settings returns those that apply now.
	Settings func() Settings
	// AwaitEnforcement fails unless a node enforces egress policies. Without it, restricted projects install nothing.
	AwaitEnforcement func(ctx context.Context, node string) error
	// Scarce reports whether output must be dropped to save disk space. It is optional.
	Scarce func() bool
}

// Installer is safe for concurrent use.
type Installer struct {
	cfg   Config
	kind  *operation.Handle[installation, struct{}]
	slots *limiter.Limiter // by host, and by host and project

	failures failures

	mu      sync.Mutex
	waiters []*waiter // pending starts and drains, so the state bounds their number
}

// New returns an Installer, and registers its kind of operation.
func New(cfg Config) *Installer {
	i := &Installer{cfg: cfg, slots: limiter.New(maxRunning, maxPerHost, maxPerHostProject)}
	i.register()
	return i
}

// request is a start that needs dependencies.
type request struct {
	in       *state.Instance
	node     string
	image    state.UsedImage
	progress func(msg.Text, int)

	container state.Container
	revision  state.Revision
	host      host
	level     state.FeatureLevel
	// builds means that the install command asks for a built environment with the framework.
	builds    bool
	framework environment.Framework
	inferred  []string // as in environment.Frozen

	id     string // of the bundle
	keyed  bool   // id includes the architecture
	lock   []byte
	result state.BundleEnvironment // what is known before the installation
}

// Ensure returns the dependencies of an instance's pending start, and installs them on the node if the project does
// not have them. The node must have the image. needed is false if there is nothing to install. progress must not block.
func (i *Installer) Ensure(ctx context.Context, node string, in *state.Instance, image transfer.ImageResult,
	progress func(msg.Text, int)) (b state.Bundle, needed bool, err error) {
	if !in.Spec.Installs() {
		return b, false, nil
	}
	r := &request{in: in, node: node, progress: progress}
	r.image = state.UsedImage{Name: in.Spec.Image(), ID: image.ID, Digest: image.Digest}
	r.framework, r.builds = environment.ParseCommand(in.Spec.InstallCommand)
	if err := i.cfg.Node.Store().View(r.read); err != nil {
		return b, false, err
	}
	switch b, needed, err = i.recorded(ctx, r); {
	case err != nil || needed:
	case r.builds:
		b, err = i.provideEnvironment(ctx, r)
		needed = true
	default:
		b, needed, err = i.provide(ctx, r)
	}
	if err == nil && needed && (b.ID != r.revision.Dependencies || !r.sameImage()) {
		_, err = i.cfg.Node.Propose(ctx, &state.DependenciesChosen{
			Instance:     in.ID,
			Dependencies: state.StartDependencies{Generation: in.Status.Generation, Image: r.image, Bundle: b.ID},
		})
	}
	return b, needed && err == nil, err
}

func (r *request) read(tx *state.Tx) error {
	var errs [3]error
	r.container, _, errs[0] = tx.Container(r.in.Container)
	r.revision, _, errs[1] = tx.Revision(r.in.Container, r.in.Revision)
	r.host, errs[2] = hostOf(tx, r.node)
	r.level = tx.FeatureLevel()
	return errors.Join(errs[:]...)
}

func (r *request) sameImage() bool {
	return r.revision.Resolved.ID != "" && r.revision.Resolved.SameContent(r.image)
}

// recorded returns the dependencies that the revision has, if the start can use them. A version must use them.
func (i *Installer) recorded(ctx context.Context, r *request) (b state.Bundle, ok bool, err error) {
	switch id := r.revision.Dependencies; {
	case id == "":
	case r.container.Version != nil: // after an import, the image can have another ID
		if b, ok, err = i.find(r.in.Project, id); err == nil && !ok {
			err = fault.New(fault.Conflict, "The dependencies of this published version are no longer stored. Import "+
				"its archive, or publish a new version.")
		} else if err == nil && !r.fitsRecorded(&b) {
			err = fault.New(fault.Conflict, msg.New("The dependencies of this published version were not installed "+
				"for the CPU architecture of the Docker host %s. Publish a new version, or ask an administrator for a "+
				"host like the one on which it was published.", r.host.name))
		}
	case r.builds || r.sameImage():
		b, ok, err = i.findComplete(ctx, r.in.Project, id)
		ok = ok && r.fitsRecorded(&b)
	}
	return b, ok, err
}

// imageHash prefers what is recorded for the image, because hosts differ in its ID and may not know its digest.
func imageHash(image state.UsedImage, recorded ...state.UsedImage) string {
	for _, other := range recorded {
		if other.ID != "" && other.SameContent(image) {
			return other.Hash()
		}
	}
	return image.Hash()
}

func digest(format string, args ...any) string {
	return oci.BlobOf(fmt.Appendf(nil, format, args...)).Digest
}

// provide finds the result of a shell command by its input, or installs it.
func (i *Installer) provide(ctx context.Context, r *request) (b state.Bundle, needed bool, err error) {
	var exists bool
	if r.lock, exists, err = i.readLockFile(ctx, r.in); err != nil || !exists && r.in.Spec.NeedsLockFile() {
		return b, false, err
	}
	r.id = digest("dependencies %q %q %q %s", imageHash(r.image, r.revision.Resolved, r.container.Status.Used),
		r.in.Spec.InstallCommand, r.lockName(), oci.BlobOf(r.lock).Digest)
	if updated := r.in.Spec.PackagesUpdated; updated != "" {
		r.id = digest("%s updated %q", r.id, updated)
	}
	b, err = i.obtain(ctx, r)
	return b, true, err
}

// obtain returns the bundle with the request's ID or with a successor of it, and installs it if necessary.
func (i *Installer) obtain(ctx context.Context, r *request) (state.Bundle, error) {
	for {
		b, complete, err := i.findComplete(ctx, r.in.Project, r.id)
		switch stored := b.ID != ""; {
		case err != nil:
			return b, err
		case !r.keyed && (stored && !r.host.fits(&b) || !stored && r.host.mixed()):
			r.keyByArchitecture() // a site with one architecture keeps the IDs of earlier releases
		case complete && !i.needsAnotherTry(ctx, r, &b):
			return b, nil
		case stored: // it lacks files or packages, and a published version must not get other ones under its ID
			r.id = digest("after %s", r.id)
		case r.builds && r.host.architecture == "":
			return b, errCannotBuild(&r.host)
		default:
			if err := i.await(ctx, r); err != nil {
				return b, err
			}
			if b, stored, err = i.find(r.in.Project, r.id); err != nil || stored {
				return b, err
			}
		}
	}
}

func (r *request) installation() installation { return installation{r.in.Project, r.id} }

func (r *request) lockName() string {
	switch {
	case r.builds:
		return path.Base(environment.BuildFile)
	case r.in.Spec.LockFile == "":
		return "lock"
	}
	return path.Base(r.in.Spec.LockFile)
}

func (i *Installer) find(project, id string) (b state.Bundle, ok bool, err error) {
	err = i.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		b, ok, err = tx.Bundle(project, id)
		return err
	})
	return b, ok && b.Kind == state.DependenciesBundle, err
}

// findComplete ignores a bundle whose files the content store has lost, so that they are installed again.
func (i *Installer) findComplete(ctx context.Context, project, id string) (state.Bundle, bool, error) {
	b, ok, err := i.find(project, id)
	if err != nil || !ok {
		return b, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	complete, unknown := i.cfg.Bundles.Complete(ctx, &b)
	return b, complete || unknown != nil, nil
}
