package supply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"kiosc/cluster/backoff"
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

// bundleSet is what a start needs beyond its settings.
type bundleSet struct {
	transfer.LoadBundles
	// exact is the image that the dependencies are for.
	exact *wire.ExactImage
}

// HasBundles reports whether an instance has deployed code, or is of a published version with volumes.
func (s *Supplier) HasBundles(in *state.Instance) (has bool) {
	_ = s.cfg.Store.View(func(tx *state.Tx) error { // the order reports an error
		has = hasBundles(tx, in)
		return nil
	})
	return has
}

func hasBundles(tx *state.Tx, in *state.Instance) bool {
	if in.Spec.Bundle != "" {
		return true
	}
	c, _, _ := tx.Container(in.Container) // the order reports an error
	return c.Version != nil && len(c.Version.Volumes) > 0
}

// resolveBundles lists the bundles of a start. If it has dependencies, the node gets its image first.
func (s *Supplier) resolveBundles(ctx context.Context, in *state.Instance, node string,
	progress func(msg.Text, int)) (set bundleSet, err error) {
	set.Project = in.Project
	err = s.cfg.Store.View(func(tx *state.Tx) error {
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
			set.Bundles = append(set.Bundles, b)
		}
		return err
	})
	if err != nil || s.cfg.Dependencies == nil || !in.Spec.Installs() {
		return set, err
	}
	ctx = transfer.WithTerm(ctx, s.cfg.Term)
	image, exact, err := s.resolveImage(ctx, in, node, progress)
	if err != nil {
		return set, err
	}
	b, needed, err := s.cfg.Dependencies.Ensure(ctx, node, in, image, progress)
	if set.exact = exact; needed {
		set.Dependencies = &wire.Bundle{ID: b.ContentID(), Path: spec.DependenciesPath, Parts: b.Parts}
	}
	return set, err
}

// resolveImage brings the image of a start to a node, and returns what selects exactly that one there.
func (s *Supplier) resolveImage(ctx context.Context, in *state.Instance, node string,
	progress func(msg.Text, int)) (found transfer.ImageResult, exact *wire.ExactImage, err error) {
	r, err := s.startRequest(in, node, progress)
	if err != nil {
		return found, nil, err
	}
	find := func() bool {
		holders := s.images.Find(ctx, r.Image, []imagecopy.Host{r.Target})
		if len(holders) > 0 {
			found = holders[0].ImageResult
		}
		return len(holders) > 0
	}
	if r.Image.Exact != nil && find() && !found.ByName {
		return found, r.Image.Exact, nil
	}
	supplied, err := s.images.Ensure(ctx, r)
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
func (s *Supplier) loadBundles(ctx context.Context, node string, job transfer.LoadBundles,
	progress func(msg.Text, int)) error {
	name := s.cfg.Store.NodeName(node)
	text := msg.New("Sending the app's files to the Docker host %s", name)
	progress(text, -1)
	release, err := s.loads.Wait(ctx, node)
	if err != nil {
		return err
	}
	defer release()
	call := transfer.Call{
		Job:      job,
		Progress: func(p transfer.Progress) { progress(text, imagecopy.Percent(p)) },
		Stream:   func(ctx context.Context, part *transfer.Stream) error { return s.servePart(ctx, part, &job) },
	}
	for try := 1; ; try++ {
		err := s.cfg.Runner.Run(ctx, node, call)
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
		if err := backoff.Sleep(ctx, loadRetry); err != nil {
			return err
		}
	}
}

// servePart responds to an agent's request for a part of a job.
func (s *Supplier) servePart(ctx context.Context, stream io.ReadWriter, job *transfer.LoadBundles) error {
	digest := make([]byte, len("sha256:")+64)
	if _, err := io.ReadFull(stream, digest); err != nil {
		return fmt.Errorf("reading the agent's request: %w", err)
	}
	all := slices.Clone(job.Bundles)
	if job.Dependencies != nil {
		all = append(all, *job.Dependencies)
	}
	for _, b := range all {
		if at := slices.IndexFunc(b.Parts, func(p oci.Blob) bool { return p.Digest == string(digest) }); at >= 0 {
			content := s.cfg.Bundles.Open(ctx, b.Parts[at])
			defer content.Close()
			_, err := io.CopyBuffer(stream, content, make([]byte, 256<<10))
			return err
		}
	}
	return errors.New("the agent has requested content that is not part of the job")
}
