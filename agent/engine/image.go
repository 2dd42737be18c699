package engine

import (
	"context"
	"errors"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	pullAlways = "always"
	pullNever  = "never"
)

// Wanted says which image, and how it is come by.
type Wanted struct {
	Project    string // selects the copies that it may use
	Image      string // reference
	PullPolicy string // missing (also where it is empty), always or never
	// Exact is the very image that is wanted; nil for the one that Image stands for now.
	Exact *wire.ExactImage
	// Replaces is as in wire.Spec.
	Replaces *wire.FormerImage
	Login    *wire.RegistryLogin
	// Own means that this host builds the image. Its current build stands in for any exact image.
	Own bool
}

// missing is the error for an image that the host does not have and cannot pull.
func (w *Wanted) missing(ref string) error {
	if w.Exact != nil && w.Exact.Pinned {
		return msg.Error(msg.New("the pinned image %s (%s) is not on this Docker host, and it has no registry digest "+
			"or its pull policy is never; load it on the host, roll back to another revision, or use Update image",
			w.Image, human.ID(w.Exact.ID)))
	}
	return msg.Error(msg.New("the image %s is not on this Docker host, and its pull policy is never", ref))
}

// KnownDigest returns the recorded digest if id is the exact image, whose digest Docker may have forgotten.
func (w *Wanted) KnownDigest(id string) string {
	x := w.Exact
	if x == nil || id != x.ID && id != x.Digest {
		return ""
	}
	if x.Pinned && x.Digest == x.ID && w.PullPolicy == pullNever {
		return "" // the placeholder that managers send for a pinned local build
	}
	return x.Digest
}

// imageRequest is one call of EnsureImage.
type imageRequest struct {
	Wanted
	engine   *Engine
	named    reference.Named
	progress func(PullProgress)
	pulled   bool
}

// EnsureImage pulls an image as its policy says, and returns its id. progress is called while it pulls.
func (e *Engine) EnsureImage(ctx context.Context, want Wanted,
	progress func(PullProgress)) (id string, pulled bool, err error) {
	named, err := parseImage(want.Image)
	if err != nil {
		return "", false, err
	}
	if progress == nil {
		progress = func(PullProgress) {}
	}
	r := imageRequest{Wanted: want, engine: e, named: named, progress: progress}
	switch {
	case want.Own:
		r.PullPolicy, r.Exact = pullNever, nil
		id, err = r.pullIfMissing(ctx, r.named)
	case want.Exact != nil:
		id, err = r.exact(ctx)
	case want.Replaces != nil:
		id, err = r.update(ctx)
	case want.PullPolicy == pullAlways:
		id, err = r.pull(ctx, r.named)
	default:
		// This determines the origin for Digest. An image on the host starts even if its registry is down.
		if id, _ = r.localBuild(ctx); id == "" {
			id, err = r.pullIfMissing(ctx, r.named)
		}
	}
	return id, r.pulled, err
}

// update takes the newest image from where the app's former one came. An app never changes from a local build to the
// registry's image unless the host has pulled that already, because anyone may own the name in the registry.
func (r *imageRequest) update(ctx context.Context) (string, error) {
	former := r.Replaces
	id, err := r.localBuild(ctx)
	switch {
	case id == "" && err != nil:
		return "", err
	case id == "":
		if former.Local && !r.onHost(ctx) && r.confirm(ctx, former.ID) != nil {
			return "", r.missingBuild()
		}
		return r.pull(ctx, r.named)
	case former.Digest == "":
	case former.ID != "" && former.ID != former.Digest, r.engine.origins.has(r.named, former.Digest):
		return r.pull(ctx, r.named)
	// The remaining digests may be IDs of local builds, which earlier agents recorded with the containerd store.
	case former.Digest == id && err != nil:
		return "", err // an outage must not look like a successful update
	case former.Digest != id && err == nil:
		if err := r.confirm(ctx, former.Digest); !errors.Is(err, errNoImage) {
			if err != nil {
				return "", err
			}
			return r.pull(ctx, r.named)
		}
	}
	r.progress(PullProgress{
		Line: "Using the image on this Docker host, because it is not known to come from a registry. To pull it " +
			"anyway, set the pull policy to always.",
		Percent: -1,
	})
	return id, nil
}

// onHost reports whether the host has an image with the requested name.
func (r *imageRequest) onHost(ctx context.Context) bool {
	_, err := r.engine.inspectImage(ctx, r.named.String())
	return err == nil
}

// exact returns the image of an earlier start, which may have been on a host with another image store.
func (r *imageRequest) exact(ctx context.Context) (string, error) {
	x := r.Exact
	if info, err := r.engine.inspectExact(ctx, &r.Wanted, r.named); err != nil || info.ID != "" {
		return info.ID, err
	}
	byDigest := r.withDigest(x.Digest)
	switch {
	case byDigest == nil && x.Pinned:
		return "", r.missing(r.Image)
	case byDigest == nil:
		return r.substitute(ctx)
	}
	id, err := r.pullIfMissing(ctx, byDigest)
	// With the containerd store, earlier agents recorded the ID of a local build as its digest.
	if err != nil && x.Digest == x.ID && !x.Pinned && (r.PullPolicy == pullNever || errors.Is(err, errNoImage)) {
		if local, err := r.localBuild(ctx); local != "" && err == nil {
			return local, nil
		}
	}
	if _, byName := r.named.(reference.Digested); errors.Is(err, errUnknownImage) && !byName {
		return "", msg.Error(msg.New("the registry no longer has the version of the image %s that this revision runs "+
			"(%s); use Update image to run the tag's current version", r.Image, x.Digest), err)
	}
	return id, err
}

// substitute replaces a missing image that has no digest with this host's build of its name. It accepts an image from
// the registry only if that is the same image.
func (r *imageRequest) substitute(ctx context.Context) (string, error) {
	if r.PullPolicy == pullNever {
		return r.pullIfMissing(ctx, r.named)
	}
	if id, _ := r.localBuild(ctx); id != "" {
		return id, nil
	}
	if r.confirm(ctx, r.Exact.ID) == nil {
		return r.pullIfMissing(ctx, r.withDigest(r.Exact.ID))
	}
	// The classic store's IDs can be compared only after a pull. A pull by name would give a stranger's image the name
	// of the local build, and later starts would run it.
	digest, err := r.engine.askRegistry(ctx, r.named, r.Login, confirmTimeout)
	latest := r.withDigest(digest)
	if err != nil || latest == nil {
		return "", r.missingBuild()
	}
	id, err := r.pullIfMissing(ctx, latest)
	if err == nil && id != r.Exact.ID {
		return "", r.missingBuild()
	}
	return id, err
}

func (r *imageRequest) missingBuild() error {
	return msg.Error(msg.New("the local image %s is not on this Docker host; build or load it there, or set the pull "+
		"policy to always if you trust the image with that name in the registry", r.Image))
}

// withDigest returns a reference to a digest in the requested repository, or nil if the digest is empty or invalid.
func (r *imageRequest) withDigest(digest string) reference.Named {
	named, err := reference.ParseNormalizedNamed(r.named.Name() + "@" + digest)
	if err != nil {
		return nil
	}
	return named
}

func (r *imageRequest) pullIfMissing(ctx context.Context, named reference.Named) (string, error) {
	// Docker is asked for the full name: it would take sha256:0123 and the like for the beginning of an image's id.
	if info, err := r.engine.inspectImage(ctx, named.String()); !errdefs.IsNotFound(err) {
		return info.ID, lookupError(err)
	}
	if r.PullPolicy == pullNever {
		return "", r.missing(reference.FamiliarString(named))
	}
	return r.pull(ctx, named)
}

func (r *imageRequest) pull(ctx context.Context, named reference.Named) (string, error) {
	if err := r.engine.pull(ctx, reference.FamiliarString(named), r.Login, r.progress); err != nil {
		return "", err
	}
	r.pulled = true
	info, err := r.engine.inspectImage(ctx, named.String())
	if err == nil && reportedDigest(named, info) == info.ID {
		r.engine.recordOrigin(named, info.ID)
	}
	return info.ID, explain(err, "inspecting the pulled image")
}

func (e *Engine) inspectImage(ctx context.Context, ref string) (image.InspectResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.ImageInspect(ctx, ref)
	if name, ok := strings.CutPrefix(ref, "docker.io/"); ok && e.podman && errdefs.IsNotFound(err) {
		// Podman's name for a local image. A pull could fetch a stranger's image instead.
		return e.docker.ImageInspect(ctx, "localhost/"+strings.TrimPrefix(name, "library/"))
	}
	return found, err
}

// lookupError explains an error of inspectImage. A missing image is not an error.
func lookupError(err error) error {
	if errdefs.IsNotFound(err) {
		return nil
	}
	return explain(err, "inspecting the image")
}
