package versionarchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"kiosc/cluster/environment"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

const keepAliveBytes = 256 << 20

// Source opens content. It may be called more than once.
type Source func() io.ReadCloser

// Base is an image to which an archive adds layers.
type Base struct {
	Config []byte
	Layers []oci.Blob
	Open   func(oci.Blob) io.ReadCloser
}

// Content is what Write packs.
type Content struct {
	// Metadata needs everything but the format, Image.Config, Image.Platform and Dependencies.
	Metadata Metadata
	Runtime  Base
	// Process has no placeholders and no secret values.
	Process Process
	// Code, Dependencies and Volumes are tar streams with relative paths. Volumes match Metadata.Volumes.
	Code, Dependencies Source
	Volumes            []Source
	// Packages lists the content of Dependencies. It is optional.
	Packages *environment.Frozen
	// Files match Metadata.Files. If there are any, FileProcess must serve FileRoot on FileServer, at port 8080.
	Files       []Source
	FileServer  Base
	FileProcess Process
}

// layer is one that an archive adds.
type layer struct {
	content, dir string
	tree         Source
	// owned means that the files get the image's user and the time of publishing.
	owned bool
}

// classicImage is an entry of manifest.json, which Docker needs without the containerd image store.
type classicImage struct {
	Config           string
	RepoTags, Layers []string
}

type writer struct {
	out      *tar.Writer
	buffer   *bufio.Writer
	metadata *Metadata
	// describes is the digest of the metadata.
	describes string
	written   map[string]bool
	index     []v1.Descriptor
	classic   []classicImage
}

// Write writes an archive. It reads each tree twice, because a layer's digest precedes its content. After a failure,
// the output lacks the index.
func Write(w io.Writer, c Content) error {
	m := &c.Metadata
	config, err := oci.ParseConfig(c.Runtime.Config)
	if err != nil {
		return err
	}
	m.Format, m.Dependencies = Format, c.Dependencies != nil
	m.Image.Config, m.Image.Platform = oci.BlobOf(c.Runtime.Config).Digest, config.Platform()
	settings, err := m.Spec()
	if err != nil {
		return err
	}
	var document bytes.Buffer
	_ = json.Indent(&document, append(encode(m), '\n'), "", "  ") // it is valid
	buffered := bufio.NewWriterSize(w, 256<<10)
	a := writer{out: tar.NewWriter(buffered), buffer: buffered, metadata: m,
		describes: oci.BlobOf(document.Bytes()).Digest, written: make(map[string]bool)}
	steps := []func() error{
		func() error { return a.file(metadataFile, document.Bytes()) },
		func() error { return a.file("README.md", readme(m, &settings, c.Process, c.Packages)) },
		func() error {
			if c.Packages == nil {
				return nil
			}
			return a.file(packagesFile, packageTable(c.Packages))
		},
		func() error { return a.file("oci-layout", []byte(`{"imageLayoutVersion":"1.0.0"}`)) },
		func() error { return a.blob(c.Runtime.Config) },
		func() error { return a.image(m.imageName(), c.Runtime, c.Process, c.layers(&settings)) },
		func() error {
			if len(m.Files) == 0 {
				return nil
			}
			files := layer{content: filesContent, dir: FileRoot, tree: c.fileTree(&settings)}
			return a.image(m.fileServerName(), c.FileServer, c.FileProcess, []layer{files})
		},
		func() error { return a.file("manifest.json", encode(a.classic)) },
		func() error {
			return a.file(indexFile,
				encode(v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: a.index}))
		},
		a.out.Close,
		buffered.Flush,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// layers returns the app's layers. As with mounts, an inner directory comes after the outer one.
func (c *Content) layers(s *spec.Spec) (list []layer) {
	if c.Dependencies != nil {
		list = append(list, layer{content: dependenciesContent, dir: spec.DependenciesPath, tree: c.Dependencies})
	}
	if c.Code != nil {
		list = append(list, layer{content: codeContent, dir: s.BundlePath, tree: c.Code, owned: true})
	}
	for i, v := range c.Metadata.Volumes {
		list = append(list, layer{content: volumeContent + v.Name, dir: v.Path, tree: c.Volumes[i]})
	}
	slices.SortStableFunc(list, func(a, b layer) int { return strings.Count(a.dir, "/") - strings.Count(b.dir, "/") })
	return list
}

func (a *writer) image(name string, base Base, p Process, layers []layer) error {
	config, err := parseImageConfig(base.Config)
	if err != nil {
		return err
	}
	config.run(p)
	var targets []string
	for _, l := range layers {
		targets = append(targets, path.Clean(l.dir))
	}
	below := newRootFS(targets)
	manifest := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Layers: []v1.Descriptor{},
		Annotations: map[string]string{metadataAnnotation: a.describes}}
	for _, b := range base.Layers {
		if err := a.copy(b, base.Open(b), below); err != nil {
			return err
		}
		manifest.Layers = append(manifest.Layers, descriptor(b, types.OCIUncompressedLayer))
	}
	for _, l := range layers {
		d, err := a.layer(l, below, config.Config.User)
		if err != nil {
			return err
		}
		manifest.Layers = append(manifest.Layers, d)
		config.addLayer(d, a.metadata.Published)
	}
	content := config.encode(a.metadata.Published)
	manifest.Config = descriptor(oci.BlobOf(content), types.OCIConfigJSON)
	entry := descriptor(oci.BlobOf(encode(manifest)), types.OCIManifestSchema1)
	entry.Annotations = map[string]string{
		"io.containerd.image.name":          name,
		"org.opencontainers.image.ref.name": name[strings.LastIndexByte(name, ':')+1:],
	}
	classic := classicImage{Config: blobPath(manifest.Config.Digest.String()), RepoTags: []string{name}}
	for _, l := range manifest.Layers {
		classic.Layers = append(classic.Layers, blobPath(l.Digest.String()))
	}
	a.index, a.classic = append(a.index, entry), append(a.classic, classic)
	if err := a.blob(content); err != nil {
		return err
	}
	return a.blob(encode(manifest))
}

func (a *writer) layer(l layer, below *rootFS, user string) (v1.Descriptor, error) {
	dir := below.resolve(l.dir)
	var own func(*tar.Header)
	if uid, gid := below.owner(user); l.owned {
		own = func(h *tar.Header) { h.Uid, h.Gid, h.ModTime = uid, gid, a.metadata.Published }
	}
	directories := below.path(dir) // copy changes below while it reads the layer
	write := func(w io.Writer) error {
		tree := l.tree()
		defer tree.Close()
		buffered := bufio.NewWriterSize(w, 256<<10)
		if err := place(buffered, bufio.NewReaderSize(tree, 256<<10), directories, own); err != nil {
			return err
		}
		return buffered.Flush()
	}
	b, err := oci.Measure(func(w io.Writer) error { return write(&keepAlive{Writer: w, archive: a}) })
	if err != nil {
		return v1.Descriptor{}, err
	}
	d := descriptor(b, types.OCIUncompressedLayer)
	d.Annotations = map[string]string{contentAnnotation: l.content, pathAnnotation: dir}
	return d, a.copy(b, oci.Pipe(write), below)
}

// keepAlive repeats a directory entry while a large layer is measured, so that the download does not time out.
type keepAlive struct {
	io.Writer
	archive *writer
	since   int
}

func (k *keepAlive) Write(p []byte) (int, error) {
	if k.since += len(p); k.since >= keepAliveBytes {
		k.since = 0
		h := tar.Header{Typeflag: tar.TypeDir, Name: "blobs/", Mode: 0o755, ModTime: k.archive.metadata.Published}
		if err := errors.Join(k.archive.out.WriteHeader(&h), k.archive.buffer.Flush()); err != nil {
			return 0, err
		}
	}
	return k.Writer.Write(p)
}

// copy writes a layer, unless the archive has it, and closes its content.
func (a *writer) copy(b oci.Blob, content io.ReadCloser, below *rootFS) error {
	defer content.Close()
	to := io.Discard
	if !a.written[b.Digest] {
		a.written[b.Digest], to = true, a.out
		if err := a.header(blobPath(b.Digest), b.Size); err != nil {
			return err
		}
	}
	r := &firstError{Reader: io.TeeReader(b.Verify(content), to)}
	below.scan(bufio.NewReaderSize(r, 256<<10))
	_, err := io.Copy(io.Discard, r)
	return err
}

// firstError repeats an error that an earlier reader may have ignored.
type firstError struct {
	io.Reader
	err error
}

func (f *firstError) Read(p []byte) (n int, err error) {
	if f.err == nil {
		n, f.err = f.Reader.Read(p)
	}
	return n, f.err
}

func (a *writer) blob(content []byte) error {
	digest := oci.BlobOf(content).Digest
	if a.written[digest] {
		return nil
	}
	a.written[digest] = true
	return a.file(blobPath(digest), content)
}

func (a *writer) file(name string, content []byte) error {
	if err := a.header(name, int64(len(content))); err != nil {
		return err
	}
	_, err := a.out.Write(content)
	return err
}

func (a *writer) header(name string, size int64) error {
	return a.out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o644,
		ModTime: a.metadata.Published})
}

func blobPath(digest string) string { return "blobs/" + strings.Replace(digest, ":", "/", 1) }

func descriptor(b oci.Blob, mediaType types.MediaType) v1.Descriptor {
	h, _ := v1.NewHash(b.Digest) // callers pass valid blobs
	return v1.Descriptor{MediaType: mediaType, Digest: h, Size: b.Size}
}
