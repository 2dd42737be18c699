package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/imagecopy"
)

const (
	// maxLoads limits the concurrent bundle transfers to one host.
	maxLoads = 8
	// A transfer whose connection breaks is tried loadTries times.
	loadTries = 3
	loadRetry = time.Second
)

// Bundles reads the content store; *bundlestore.Store does.
type Bundles interface {
	Open(ctx context.Context, blobs ...oci.Blob) io.ReadCloser
}

// Dependencies installs the packages of lock files.
type Dependencies interface {
	// Ensure returns the dependencies of an instance's revision for an image that the node has. It may take minutes.
	// progress does not block. Its error fails the start, and is shown to users.
	Ensure(ctx context.Context, node string, in *state.Instance, image transfer.ImageResult,
		progress func(msg.Text, int)) (b state.Bundle, needed bool, err error)
}

// provided is what a start needs beyond its settings.
type provided struct {
	transfer.LoadBundles
	// exact is the image that the dependencies are for.
	exact *wire.ExactImage
}

// hasFrozenVolumes reports whether an instance is of a published version with volumes.
func (d *Dispatcher) hasFrozenVolumes(in *state.Instance) (has bool) {
	_ = d.store.View(func(tx *state.Tx) error { // the order reports an error
		c, _, err := tx.Container(in.Container)
		has = c.Version != nil && len(c.Version.Volumes) > 0
		return err
	})
	return has
}

func (d *Dispatcher) hasBundles(in *state.Instance) bool {
	return in.Spec.Bundle != "" || d.hasFrozenVolumes(in)
}

// provideBundles blocks until a node has the bundles for the next start of an instance.
func (l *leadership) provideBundles(ctx context.Context, in *state.Instance, node string,
	progress func(msg.Text, int)) error {
	if !l.d.hasBundles(in) {
		return nil
	}
	p, err := l.resolveBundles(ctx, in, node, progress)
	if err != nil {
		return err
	}
	return l.loadBundles(ctx, node, p.LoadBundles, progress)
}

// resolveBundles lists the bundles of a start. If it has dependencies, the node gets its image first.
func (l *leadership) resolveBundles(ctx context.Context, in *state.Instance, node string,
	progress func(msg.Text, int)) (p provided, err error) {
	p.Project = in.Project
	err = l.d.store.View(func(tx *state.Tx) error {
		mounts, err := tx.BundleMountsOf(in)
		if err != nil {
			return err
		}
		// Unlike the time of the start, that of the revision gives all replicas the same Last-Modified header.
		revision, _, err := tx.Revision(in.Container, in.Revision)
		for _, m := range mounts {
			b := wire.Bundle{ID: m.Bundle.ID, Path: m.Path, Parts: m.Bundle.Parts}
			if b.Code = m.Bundle.Kind == state.CodeBundle; b.Code {
				b.Deployed = cmp.Or(revision.Time, in.CreatedAt)
			}
			p.Bundles = append(p.Bundles, b)
		}
		return err
	})
	if err != nil || l.d.cfg.Dependencies == nil || !in.Spec.Installs() {
		return p, err
	}
	ctx = transfer.WithTerm(ctx, l.term)
	image, exact, err := l.resolveImage(ctx, in, node, progress)
	if err != nil {
		return p, err
	}
	b, needed, err := l.d.cfg.Dependencies.Ensure(ctx, node, in, image, progress)
	if p.exact = exact; needed {
		p.Dependencies = &wire.Bundle{ID: cacheID(&b), Path: spec.DependenciesPath, Parts: b.Parts}
	}
	return p, err
}

// cacheID is how hosts identify dependencies. The bundle's own ID names the input, and a later installation can yield
// other files.
func cacheID(b *state.Bundle) string { return oci.BlobOf(fmt.Append(nil, b.Parts)).Digest }

// resolveImage brings the image of a start to a node, and returns what selects exactly that one there.
func (l *leadership) resolveImage(ctx context.Context, in *state.Instance, node string,
	progress func(msg.Text, int)) (found transfer.ImageResult, exact *wire.ExactImage, err error) {
	r, err := l.imageRequest(in, node, progress)
	if err != nil {
		return found, nil, err
	}
	find := func() bool {
		holders := l.d.images.Find(ctx, r.Image, []imagecopy.Host{r.Target})
		if len(holders) > 0 {
			found = holders[0].ImageResult
		}
		return len(holders) > 0
	}
	if r.Image.Exact != nil && find() && !found.ByName {
		return found, r.Image.Exact, nil
	}
	supplied, err := l.d.images.Ensure(ctx, r)
	if err != nil {
		return found, nil, err
	}
	if supplied.Exact != nil {
		r.Image.Exact, r.Image.Replaces = supplied.Exact, nil
	}
	switch {
	case supplied.Pulled.Valid():
		found = supplied.Pulled.ImageResult
	case !find():
		return found, nil, msg.Error(msg.New("the image %s is not on the Docker host %s", r.Image.Name, r.Target.Name))
	}
	if r.Image.Exact != nil && !found.ByName {
		return found, r.Image.Exact, nil
	}
	return found, &wire.ExactImage{ID: found.ID, Digest: found.Digest, Pinned: found.Digest == ""}, nil
}

// loadBundles sends the parts that a node lacks. If it lacks none, the content store is not needed.
func (l *leadership) loadBundles(ctx context.Context, node string, job transfer.LoadBundles,
	progress func(msg.Text, int)) error {
	name, s := l.d.store.NodeName(node), l.stream(node)
	if s == nil {
		return errNoStream
	}
	text := msg.New("Sending the app's files to the Docker host %s", name)
	progress(text, -1)
	select {
	case s.loads <- struct{}{}:
		defer func() { <-s.loads }()
	case <-ctx.Done():
		return ctx.Err()
	}
	call := transfer.Call{
		Job:      job,
		Progress: func(p transfer.Progress) { progress(text, imagecopy.Percent(p)) },
		Stream:   func(ctx context.Context, s *transfer.Stream) error { return l.d.servePart(ctx, s, &job) },
	}
	for try := 1; ; try++ {
		err := l.d.cfg.Transfers.Run(ctx, node, call)
		if err == nil {
			return nil
		}
		cause, final := msg.OfError(err), errors.As(err, new(*transfer.Failure))
		if refused, ok := errors.AsType[*fault.Error](err); ok {
			cause, final = refused.Sentence(), true
		}
		if final || try == loadTries {
			return msg.Error(msg.New("sending the app's files to the Docker host %s failed: %s", name, cause), err)
		}
		select {
		case <-time.After(loadRetry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// servePart responds to an agent's request for a part of a job.
func (d *Dispatcher) servePart(ctx context.Context, s io.ReadWriter, job *transfer.LoadBundles) error {
	digest := make([]byte, len("sha256:")+64)
	if _, err := io.ReadFull(s, digest); err != nil {
		return err
	}
	all := slices.Clone(job.Bundles)
	if job.Dependencies != nil {
		all = append(all, *job.Dependencies)
	}
	for _, b := range all {
		if at := slices.IndexFunc(b.Parts, func(p oci.Blob) bool { return p.Digest == string(digest) }); at >= 0 {
			content := d.cfg.Bundles.Open(ctx, b.Parts[at])
			defer content.Close()
			_, err := io.CopyBuffer(s, content, make([]byte, 256<<10))
			return err
		}
	}
	return errors.New("the agent has requested content that is not part of the job")
}
