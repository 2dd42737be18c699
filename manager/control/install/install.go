// Package install provides the dependencies of deployed code. On the leader, it runs a revision's install command on a
// Docker host as an operation, and stores the result as a bundle.
//
// Invariants:
//   - A result depends only on the lock file, the command and the image, from which its ID derives. The command gets
//     no code, variables, secrets or volumes of the app.
//   - A project runs each installation once, however many instances need it concurrently. A failure is not stored.
//   - An installation runs only while a start waits for it. A start that finds its dependencies adds no operation.
//   - A start with the image of its revision gets the dependencies that the revision has recorded.
//   - Neither the command nor the agent is trusted: the output and the files are limited and validated.
package install

import (
	"context"
	"fmt"
	"path"
	"sync"
	"time"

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

	id   string // of the bundle
	lock []byte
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
	var revision state.Revision
	var container state.Container
	err = i.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		if container, _, err = tx.Container(in.Container); err == nil {
			revision, _, err = tx.Revision(in.Container, in.Revision)
		}
		return err
	})
	if err != nil {
		return b, false, err
	}
	sameImage := revision.Resolved.ID != "" && revision.Resolved.SameContent(r.image)
	switch {
	case revision.Dependencies != "" && container.Version != nil: // after an import, the image can have another ID
		b, needed, err = i.find(in.Project, revision.Dependencies)
		if err == nil && !needed {
			err = fault.New(fault.Conflict, "The dependencies of this version are no longer stored. Import its "+
				"archive, or publish a new version.")
		}
	case revision.Dependencies != "" && sameImage:
		b, needed, err = i.findComplete(ctx, in.Project, revision.Dependencies)
	}
	if err == nil && !needed {
		b, needed, err = i.provide(ctx, r, imageHash(r.image, revision.Resolved, container.Status.Used))
	}
	if err == nil && needed && (b.ID != revision.Dependencies || !sameImage) {
		_, err = i.cfg.Node.Propose(ctx, &state.DependenciesChosen{
			Instance:     in.ID,
			Dependencies: state.StartDependencies{Generation: in.Status.Generation, Image: r.image, Bundle: b.ID},
		})
	}
	return b, needed && err == nil, err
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

// provide finds the dependencies by their input, or installs them.
func (i *Installer) provide(ctx context.Context, r *request, image string) (b state.Bundle, needed bool, err error) {
	var exists bool
	if r.lock, exists, err = i.readLockFile(ctx, r.in); err != nil || !exists && r.in.Spec.NeedsLockFile() {
		return b, false, err
	}
	r.id = oci.BlobOf(fmt.Appendf(nil, "dependencies %q %q %q %s", image, r.in.Spec.InstallCommand, r.lockName(),
		oci.BlobOf(r.lock).Digest)).Digest
	for {
		if b, needed, err = i.findComplete(ctx, r.in.Project, r.id); err != nil || needed {
			return b, needed, err
		}
		if b.ID != "" { // its files are lost, and a published version must not get other ones under its ID
			r.id = oci.BlobOf([]byte("after " + r.id)).Digest
			continue
		}
		if err := i.await(ctx, r); err != nil {
			return b, false, err
		}
		if b, needed, err = i.find(r.in.Project, r.id); err != nil || needed {
			return b, needed, err
		}
	}
}

func (r *request) installation() installation { return installation{r.in.Project, r.id} }

func (r *request) lockName() string {
	if r.in.Spec.LockFile == "" {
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
