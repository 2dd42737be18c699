package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
	"github.com/docker/docker/pkg/jsonmessage"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// manifestsDir has the original manifests of copied images, which Docker discards. They let the next host verify a
// copy of the copy.
const manifestsDir = "image-manifests"

// parseImage parses a container's image name.
func parseImage(name string) (reference.Named, error) {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return nil, fmt.Errorf("the image name %q is not valid: %w", name, err)
	}
	if named.Name() == wire.CopyRepository {
		return nil, msg.Error(msg.New("the repository %s is reserved for images that Kiosc copies", named.Name()))
	}
	return reference.TagNameOnly(named), nil
}

// inspectExact looks for the exact image by ID, by digest, and as the project's copy. The ID is empty if it is missing.
func (e *Engine) inspectExact(ctx context.Context, want *Wanted, named reference.Named) (image.InspectResponse, error) {
	x := want.Exact
	refs := []string{x.ID, x.Digest, wire.CopyTag(want.Project, x.Hash())} // in the containerd store, a digest is an ID
	if byDigest, err := reference.ParseNormalizedNamed(named.Name() + "@" + x.Digest); err == nil {
		refs = append(refs, byDigest.String())
	}
	if want.Own {
		refs = []string{named.String()}
	}
	for _, ref := range refs {
		if info, err := e.inspectImage(ctx, ref); !errdefs.IsNotFound(err) {
			return info, lookupError(err)
		}
	}
	return image.InspectResponse{}, nil
}

// Identify returns the ID and the registry digest to record for an image that EnsureImage has returned. A copy has
// those of its original. So does a host's own build, or every other host would add a revision.
func (e *Engine) Identify(ctx context.Context, want Wanted, id string) (recordedID, digest string) {
	if want.Own && want.Exact != nil {
		return want.Exact.ID, ""
	}
	if x := want.Exact; x != nil && id != x.ID && id != x.Digest {
		if copied, err := e.inspectImage(ctx, wire.CopyTag(want.Project, x.Hash())); err == nil && copied.ID == id {
			return x.ID, want.KnownDigest(x.ID)
		}
	}
	if digest = want.KnownDigest(id); digest == "" {
		digest = e.Digest(ctx, want.Image, id)
	}
	return id, digest
}

// LocalImage implements transfer.FindImage.
func (e *Engine) LocalImage(ctx context.Context, want Wanted) (found transfer.ImageResult, err error) {
	named, err := parseImage(want.Image)
	if err != nil {
		return found, err
	}
	var info image.InspectResponse
	if want.Exact != nil {
		if info, err = e.inspectExact(ctx, &want, named); err != nil {
			return found, err
		}
	}
	if found.ByName = info.ID == ""; found.ByName {
		if info, err = e.inspectImage(ctx, named.String()); err != nil {
			return transfer.ImageResult{}, lookupError(err)
		}
	} else {
		found.Foreign = e.isForeign(&want, named, info)
	}
	found.ID, found.Digest = e.Identify(ctx, want, info.ID)
	found.Size = info.Size
	return found, nil
}

func (e *Engine) isForeign(want *Wanted, own reference.Named, info image.InspectResponse) bool {
	names := named(slices.Concat(info.RepoTags, info.RepoDigests))
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		parsed, err := reference.ParseNormalizedNamed(name)
		return err == nil && parsed.Name() == own.Name() || name == wire.CopyTag(want.Project, want.Exact.Hash())
	})
}

// SaveImage implements transfer.SaveImage. It has no deadline of its own.
func (e *Engine) SaveImage(ctx context.Context, want Wanted, out io.Writer) error {
	named, err := parseImage(want.Image)
	if err != nil {
		return err
	}
	info, err := e.inspectExact(ctx, &want, named)
	if err != nil || info.ID == "" {
		return cmp.Or(err, msg.Error(msg.New("the image %s (%s) is not on this Docker host", want.Image,
			human.ID(want.Exact.ID))))
	}
	incomplete, err := e.save(ctx, info.ID, e.readManifests(wire.CopyTag(want.Project, want.Exact.Hash())), out)
	if incomplete != nil {
		return e.saveRepaired(ctx, info, incomplete, out)
	}
	return err
}

// LoadImage implements transfer.LoadImage. It has no deadline of its own, and the end of ctx must interrupt reads.
func (e *Engine) LoadImage(ctx context.Context, want Wanted, in io.Reader, trusted bool) error {
	tag := wire.CopyTag(want.Project, want.Exact.Hash())
	body, rewritten := io.Pipe()
	loaded := make(chan error, 1)
	go func() {
		err := e.load(ctx, tag, body)
		body.Close()
		loaded <- err
	}()
	manifests, err := rewriteArchive(rewritten, in, want.Exact, tag, trusted)
	rewritten.CloseWithError(err)
	loadErr := <-loaded
	if loadErr != nil && (err == nil || errors.Is(err, io.ErrClosedPipe)) {
		err = loadErr
	}
	if err == nil {
		e.writeManifests(tag, manifests)
	}
	return err
}

// removeTag also runs after ctx has ended. What it leaves behind can be pruned.
func (e *Engine) removeTag(ctx context.Context, tag string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	if _, err := e.docker.ImageRemove(ctx, tag, image.RemoveOptions{}); err != nil {
		e.logger.Warn("cannot remove an incomplete or temporary image", "tag", tag, "error", err)
	}
}

// load loads an archive whose only image has the tag.
func (e *Engine) load(ctx context.Context, tag string, archive io.Reader) (err error) {
	defer func() {
		if err != nil && strings.Contains(err.Error(), "unpack") {
			e.removeTag(ctx, tag) // the containerd store keeps an image with a damaged layer
		}
	}()
	response, err := e.docker.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		return explain(err, "loading the image")
	}
	defer response.Body.Close()
	for decoder := json.NewDecoder(response.Body); ; {
		var m jsonmessage.JSONMessage
		switch err := decoder.Decode(&m); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return explain(err, "loading the image")
		case m.Error != nil:
			return fmt.Errorf("loading the image: %w", m.Error)
		case strings.HasPrefix(m.Stream, "Error unpacking"):
			return fmt.Errorf("loading the image: %s", strings.TrimSpace(m.Stream))
		}
	}
}

func (e *Engine) manifestsFile(tag string) string {
	return filepath.Join(e.cfg.StateDir, manifestsDir, strings.TrimPrefix(tag, wire.CopyRepository+":"))
}

// readManifests tolerates a lost file, without which only a trusted host can pass the image on.
func (e *Engine) readManifests(tag string) (manifests [][]byte) {
	text, err := os.ReadFile(e.manifestsFile(tag))
	if e.cfg.StateDir == "" || err != nil || json.Unmarshal(text, &manifests) != nil {
		return nil
	}
	return manifests
}

func (e *Engine) writeManifests(tag string, manifests [][]byte) {
	if e.cfg.StateDir == "" || len(manifests) == 0 {
		return
	}
	text, err := json.Marshal(manifests)
	file := e.manifestsFile(tag)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700)); err == nil {
		err = pki.WriteFile(file, text)
	}
	if err != nil {
		e.logger.Warn("cannot save the manifests of a copied image", "error", err)
	}
}

// removeManifests cleans up after the removal of an image with these tags.
func (e *Engine) removeManifests(tags []string) {
	for _, tag := range tags {
		if e.cfg.StateDir != "" && strings.HasPrefix(tag, wire.CopyRepository+":") {
			_ = os.Remove(e.manifestsFile(tag)) // most copies have none
		}
	}
}
