package oci

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"kiosc/cluster/msg"
)

const (
	classicIndex   = "manifest.json"
	ociIndex       = "index.json"
	containerdName = "io.containerd.image.name"
	ociName        = "org.opencontainers.image.ref.name"
	// maxReferences bounds the work for indexes that refer to each other many times.
	maxReferences = 1000
)

var errNoImage = msg.Error("the file contains no image; create it with docker save, not docker export")

type classicManifest struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// Image is a complete image in a tar file.
type Image struct {
	// Names are the names that the file gives it.
	Names    []string
	Platform string
	Config   Blob
	Layers   []Blob

	files *files
}

// Blobs returns the configuration and each layer once.
func (i *Image) Blobs() []Blob { return unique(append([]Blob{i.Config}, i.Layers...)) }

// Is reports whether a digest is that of the image's configuration, or of a manifest or index in the file that leads to
// it. Image IDs and registry digests are such digests.
func (i *Image) Is(digest string) bool {
	for next, n := []string{digest}, 0; len(next) > 0 && n < maxReferences; next, n = next[1:], n+1 {
		if next[0] == i.Config.Digest {
			return true
		}
		config, children := references(i.files.documents[next[0]])
		if config != "" {
			next = append(next, config)
		}
		for _, child := range children[:min(len(children), maxReferences)] {
			next = append(next, child.Digest.String())
		}
	}
	return false
}

// references returns the configuration of a manifest, or the entries of an index.
func references(document []byte) (config string, children []v1.Descriptor) {
	if m, err := v1.ParseManifest(bytes.NewReader(document)); err == nil && m.Config.Digest.Hex != "" {
		return m.Config.Digest.String(), nil
	}
	if index, err := v1.ParseIndexManifest(bytes.NewReader(document)); err == nil {
		return "", index.Manifests
	}
	return "", nil
}

// Scan reads a file in the classic or the OCI layout, which may be compressed, and returns at least one image.
func Scan(r io.Reader) ([]*Image, error) {
	s := scan{files: files{byDigest: map[string]file{}, documents: map[string][]byte{}, digests: map[string]string{}}}
	if err := walk(r, s.add); err != nil {
		return nil, err
	}
	if _, content := s.index(ociIndex); content != nil {
		s.follow(content, "")
	}
	var classic []classicManifest
	dir, content := s.index(classicIndex)
	_ = json.Unmarshal(content, &classic) // the OCI layout does not need it
	for _, m := range classic[:min(len(classic), maxReferences)] {
		digest := s.digests[path.Join(dir, m.Config)]
		if named := "sha256:" + strings.TrimSuffix(path.Base(m.Config), ".json"); (Blob{Digest: named}).Valid() {
			digest = named // so that a damaged configuration is not found
		}
		s.found(digest, m.RepoTags)
	}
	if len(s.images) == 0 {
		return nil, cmp.Or(s.incomplete, s.badIndex, errNoImage)
	}
	return s.images, nil
}

type scan struct {
	files
	images     []*Image
	incomplete error // why an image was skipped
	references int
}

// index returns the outermost file with a name. It is in a directory if somebody has unpacked and packed the image.
func (s *scan) index(name string) (dir string, content []byte) {
	for _, p := range slices.Sorted(maps.Keys(s.digests)) {
		if path.Base(p) == name && (content == nil || len(path.Dir(p)) < len(dir)) {
			dir, content = path.Dir(p), s.documents[s.digests[p]]
		}
	}
	return dir, content
}

// follow finds the images below an index or a manifest. Indexes may list platforms that the file does not contain.
func (s *scan) follow(document []byte, name string) {
	config, children := references(document)
	if config != "" {
		s.found(config, strings.Fields(name))
	}
	for _, child := range children {
		if s.references++; s.references > maxReferences {
			return
		}
		own := child.Annotations[containerdName]
		if other := child.Annotations[ociName]; own == "" && strings.ContainsAny(other, ":/") { // else it is only a tag
			own = other
		}
		s.follow(s.documents[child.Digest.String()], cmp.Or(name, own))
	}
}

func (s *scan) found(config string, names []string) {
	at := slices.IndexFunc(s.images, func(i *Image) bool { return i.Config.Digest == config })
	if at < 0 {
		image, err := s.image(config)
		if image == nil {
			s.incomplete = cmp.Or(s.incomplete, err)
			return
		}
		at, s.images = len(s.images), append(s.images, image)
	}
	s.images[at].Names = append(s.images[at].Names, names...)
}

// image returns nil without an error for an attestation.
func (s *scan) image(digest string) (*Image, error) {
	content := s.documents[digest]
	if content == nil {
		return nil, msg.Error("the image's configuration is missing from the file, or damaged")
	}
	config, err := ParseConfig(content)
	if err != nil || config.OS == "unknown" {
		return nil, err
	}
	image := &Image{Platform: config.Platform(), Config: BlobOf(content), files: &s.files}
	for _, layer := range config.Layers {
		f, ok := s.byDigest[layer]
		if !ok {
			return nil, msg.Error(msg.New("the layer %s is missing from the file, or damaged", layer))
		}
		image.Layers = append(image.Layers, Blob{layer, f.size})
	}
	return image, nil
}
