package engine

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"

	"kiosc/cluster/human"
	"kiosc/cluster/pki"
)

const (
	// confirmTimeout is short, because a local build's first start waits for it on a host without internet access.
	confirmTimeout = 10 * time.Second
	originsFile    = "registry-images"
	maxOrigins     = 4096
)

// origins lists the images that were pulled from a registry or confirmed by it, as repository@digest, oldest first.
//
// The classic image store has digests only for such images. The containerd store reports the ID of every tagged image
// as its digest, even for a local build, and no digest once the tag has moved.
type origins struct {
	mu   sync.Mutex
	refs []string
}

func (o *origins) has(named reference.Named, digest string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Contains(o.refs, named.Name()+"@"+digest)
}

// loadOrigins tolerates a lost file, because the registries can confirm their images again.
func (e *Engine) loadOrigins() {
	if e.cfg.StateDir == "" {
		return
	}
	text, err := os.ReadFile(filepath.Join(e.cfg.StateDir, originsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.logger.Warn("cannot read the list of pulled images", "error", err)
	}
	e.origins.refs = strings.Fields(string(text))
}

func (e *Engine) recordOrigin(named reference.Named, digest string) {
	o, ref := &e.origins, named.Name()+"@"+digest
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.Contains(o.refs, ref) {
		return
	}
	o.refs = append(o.refs[max(0, len(o.refs)+1-maxOrigins):], ref)
	if e.cfg.StateDir == "" {
		return
	}
	text := strings.Join(o.refs, "\n") + "\n"
	if err := pki.WriteFile(filepath.Join(e.cfg.StateDir, originsFile), []byte(text)); err != nil {
		e.logger.Warn("cannot save the list of pulled images", "error", err)
	}
}

// Digest returns the registry digest of an image that EnsureImage has returned. It is empty for a local build.
func (e *Engine) Digest(ctx context.Context, name, id string) string {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return ""
	}
	info, err := e.inspectImage(ctx, id)
	if err != nil {
		return "" // the next start uses only the ID
	}
	return e.registryDigest(named, info)
}

func (e *Engine) registryDigest(named reference.Named, info image.InspectResponse) string {
	if exact, ok := named.(reference.Digested); ok {
		return exact.Digest().String()
	}
	if e.origins.has(named, info.ID) {
		return info.ID
	}
	if digest := reportedDigest(named, info); digest != info.ID {
		return digest
	}
	return ""
}

// reportedDigest returns Docker's digest of an image in a repository. One that equals the ID proves nothing.
func reportedDigest(named reference.Named, info image.InspectResponse) string {
	for _, text := range info.RepoDigests {
		at, err := reference.ParseNormalizedNamed(text)
		if exact, ok := at.(reference.Digested); err == nil && ok && at.Name() == named.Name() {
			return exact.Digest().String()
		}
	}
	return ""
}

// localBuild returns the ID of the host's image with the requested name, unless that is missing or from the registry.
// If the registry could not be asked, it returns both the ID and the error.
func (r *imageRequest) localBuild(ctx context.Context) (id string, err error) {
	info, err := r.engine.inspectImage(ctx, r.named.String())
	if err != nil || r.engine.registryDigest(r.named, info) != "" {
		return "", lookupError(err)
	}
	builtByKiosc := info.Config != nil && info.Config.Labels[labelBinary] != ""
	if builtByKiosc || r.PullPolicy == pullNever || reportedDigest(r.named, info) != info.ID {
		return info.ID, nil
	}
	switch err := r.confirm(ctx, info.ID); {
	case err == nil:
		r.engine.recordOrigin(r.named, info.ID)
		return "", nil
	case errors.Is(err, errNoImage):
		return info.ID, nil
	default:
		return info.ID, err
	}
}

// confirm returns nil if the requested repository has an image with this digest.
func (r *imageRequest) confirm(ctx context.Context, digest string) error {
	named := r.withDigest(digest)
	if named == nil {
		return errNoImage
	}
	_, err := r.engine.askRegistry(ctx, named, r.Login, confirmTimeout)
	return err
}

// Retain gives an image in the containerd store a second tag. That store can delete an image when a build or a pull
// takes its only tag, although restarts and rollbacks still need it, and its registry may no longer have it.
func (e *Engine) Retain(ctx context.Context, name, id string) error {
	named, err := reference.ParseNormalizedNamed(name)
	if _, immutable := named.(reference.Digested); err != nil || immutable {
		return err
	}
	info, err := e.inspectImage(ctx, id)
	if err != nil || reportedDigest(named, info) != id {
		return lookupError(err)
	}
	tag := reference.FamiliarName(named) + ":kiosc-" + human.ID(id)
	if slices.Contains(info.RepoTags, tag) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return explain(e.docker.ImageTag(ctx, id, tag), "tagging the image")
}
