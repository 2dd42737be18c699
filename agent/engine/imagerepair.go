package engine

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/image"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// The containerd store does not download a layer that it has already unpacked from a differently compressed blob, such
// as that of a local build or a copy. The image runs, but docker save then writes nothing except its manifests. This
// file saves such an image through a temporary one with the same configuration and the other image's blobs.

const ociType = "application/vnd.oci.image."

var errLayersMissing = msg.Error("Docker has not kept the layers of the image, so it cannot be copied")

type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// ociDocument is a manifest or an index.
type ociDocument struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Config        descriptor   `json:"config,omitzero"`
	Layers        []descriptor `json:"layers,omitempty"`
	Manifests     []descriptor `json:"manifests,omitempty"`
}

// archiveIndex is what an archive of the containerd store contains.
type archiveIndex struct {
	blobs     map[string]descriptor // by name
	documents map[string][]byte     // by name
	image     archiveManifest
}

func (x *archiveIndex) lacksImage() bool {
	return x.image.Config != "" && x.blobs[x.image.Config].Size == 0
}

func indexArchive(in io.Reader) (x archiveIndex, err error) {
	x = archiveIndex{blobs: make(map[string]descriptor), documents: make(map[string][]byte)}
	for archive := tar.NewReader(in); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return x, err
		}
		content := bufio.NewReader(archive)
		blob := descriptor{MediaType: ociType + "layer.v1.tar",
			Digest: "sha256:" + path.Base(header.Name), Size: header.Size}
		switch magic, _ := content.Peek(2); {
		case string(magic) == "\x1f\x8b":
			blob.MediaType += "+gzip"
		case string(magic) == "\x28\xb5":
			blob.MediaType += "+zstd"
		case header.Size <= maxDocument && (bytes.HasPrefix(magic, []byte("{")) || header.Name == "manifest.json"):
			if x.documents[header.Name], err = io.ReadAll(content); err != nil {
				return x, err
			}
		}
		x.blobs[header.Name] = blob
	}
	var images []archiveManifest
	if json.Unmarshal(x.documents["manifest.json"], &images) == nil && len(images) == 1 {
		x.image = images[0]
	}
	return x, nil
}

// save copies Docker's archive of an image to out, after the manifests. If the archive lacks the image, it writes
// nothing and returns the archive's index.
func (e *Engine) save(ctx context.Context, ref string, manifests [][]byte, out io.Writer) (*archiveIndex, error) {
	archive, err := e.docker.ImageSave(ctx, []string{ref})
	if err != nil {
		return nil, explain(err, "saving the image")
	}
	defer archive.Close()
	start, err := io.ReadAll(io.LimitReader(archive, maxDocument))
	if err != nil {
		return nil, explain(err, "saving the image")
	}
	if x, err := indexArchive(bytes.NewReader(start)); err == nil && len(start) < maxDocument && x.lacksImage() {
		return &x, nil
	}
	prefix := tar.NewWriter(out) // not closed, because Docker's archive continues it
	for _, manifest := range manifests {
		if err := writeArchiveFile(prefix, blobName(digestOf(manifest)), manifest); err != nil {
			return nil, err
		}
	}
	_, err = io.CopyBuffer(out, io.MultiReader(bytes.NewReader(start), archive), make([]byte, 256<<10))
	return nil, err
}

func blobName(digest string) string { return "blobs/" + strings.Replace(digest, ":", "/", 1) }

// saveRepaired saves an image whose own archive is incomplete.
func (e *Engine) saveRepaired(ctx context.Context, info image.InspectResponse, incomplete *archiveIndex,
	out io.Writer) error {
	var own ociDocument
	var manifests [][]byte
	for name, document := range incomplete.documents {
		if strings.HasPrefix(name, "blobs/") {
			manifests = append(manifests, document)
		}
		var manifest ociDocument
		if json.Unmarshal(document, &manifest) == nil && blobName(manifest.Config.Digest) == incomplete.image.Config {
			own = manifest
		}
	}
	donors, err := e.donors(ctx, info)
	if err != nil {
		return err
	}
	tag := wire.CopyTag("", rand.Text())
	for _, donor := range donors {
		layers, err := e.layersOf(ctx, donor.id)
		if err != nil || len(layers) < donor.shared || len(own.Layers) < donor.shared {
			continue
		}
		repaired := own
		repaired.Layers = slices.Concat(layers[:donor.shared], own.Layers[donor.shared:])
		if err = e.loadManifest(ctx, tag, repaired); err != nil {
			continue
		}
		stillIncomplete, err := e.save(ctx, tag, manifests, out)
		e.removeTag(ctx, tag)
		if stillIncomplete == nil {
			return err
		}
	}
	return cmp.Or(ctx.Err(), errLayersMissing)
}

type donor struct {
	id     string
	shared int // number of first layers
}

// donors returns the images that have the same first layers as one, starting with those that share the most.
func (e *Engine) donors(ctx context.Context, info image.InspectResponse) (donors []donor, err error) {
	all, err := e.listImages(ctx)
	if err != nil {
		return nil, explain(err, "listing images")
	}
	for _, summary := range all {
		other, err := e.inspectImage(ctx, summary.ID)
		own, theirs, shared := info.RootFS.Layers, other.RootFS.Layers, 0
		for shared < min(len(own), len(theirs)) && own[shared] == theirs[shared] {
			shared++
		}
		if err == nil && shared > 0 && other.ID != info.ID {
			donors = append(donors, donor{other.ID, shared})
		}
	}
	slices.SortStableFunc(donors, func(a, b donor) int { return cmp.Compare(b.shared, a.shared) })
	return donors, nil
}

// layersOf returns the blobs of an image's layers, or none if Docker lacks any. Only an archive shows them.
func (e *Engine) layersOf(ctx context.Context, id string) (layers []descriptor, err error) {
	archive, err := e.docker.ImageSave(ctx, []string{id})
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	x, err := indexArchive(archive)
	if err != nil || x.lacksImage() {
		return nil, err
	}
	for _, name := range x.image.Layers {
		layers = append(layers, x.blobs[name])
	}
	return layers, nil
}

// loadManifest creates an image from blobs that the store already has.
func (e *Engine) loadManifest(ctx context.Context, tag string, manifest ociDocument) error {
	manifest.MediaType = ociType + "manifest.v1+json"
	text, err := json.Marshal(manifest)
	index, indexErr := json.Marshal(ociDocument{SchemaVersion: 2, MediaType: ociType + "index.v1+json",
		Manifests: []descriptor{{manifest.MediaType, digestOf(text), int64(len(text)),
			map[string]string{"io.containerd.image.name": tag}}}})
	var archive bytes.Buffer
	out := tar.NewWriter(&archive)
	err = errors.Join(err, indexErr, writeArchiveFile(out, "oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`)),
		writeArchiveFile(out, blobName(digestOf(text)), text), writeArchiveFile(out, "index.json", index), out.Close())
	if err != nil {
		return err
	}
	return e.load(ctx, tag, &archive)
}
