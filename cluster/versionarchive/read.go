package versionarchive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

// maxImages bounds the indexes of an archive, and the manifests of an index.
const maxImages = 16

// Spool holds content on disk; *bundlestore.Spool is one.
type Spool interface {
	Add(io.Reader) (oci.Blob, error)
	Content(oci.Blob) *io.SectionReader
}

// Archive is a complete and verified archive, whose content is in a spool.
type Archive struct {
	Metadata *Metadata
	// Image is the runtime image. The spool has all its blobs, including the manifest.
	Image  oci.Stored
	Config oci.Config
	// Code is nil if the version has none.
	Code bundle.Index
	// Dependencies may be nil. Volumes and Files match those of Metadata.
	Dependencies *Tree
	Volumes      []*Tree
	Files        []*io.SectionReader
}

type reader struct {
	spool    Spool
	blobs    map[string]oci.Blob
	metadata *Metadata
	digest   string              // of the metadata
	dir      string              // that has the metadata
	indexes  map[string]oci.Blob // by directory
}

// Read copies an archive of up to limit bytes to a spool, and verifies it. The entries can have any order, and be in a
// folder. check gets the metadata as soon as it is read, before it is verified, and can end the reading with an error.
func Read(r io.Reader, spool Spool, limit int64, check func(*Metadata) error) (*Archive, error) {
	in := reader{spool: spool, blobs: make(map[string]oci.Blob), indexes: make(map[string]oci.Blob)}
	err := scan(r, limit, func(name string, content io.Reader) (bool, error) {
		return true, in.add(name, content, check)
	})
	if err != nil {
		return nil, err
	}
	if in.metadata == nil {
		return nil, errForeign
	}
	trees, err := in.trees()
	if err != nil {
		return nil, err
	}
	a := &Archive{Metadata: in.metadata}
	if err := in.readImage(a); err != nil {
		return nil, err
	}
	return a, in.readTrees(a, trees)
}

func (in *reader) add(name string, content io.Reader, check func(*Metadata) error) error {
	dir, base := path.Split(name)
	digest := "sha256:" + base
	switch {
	case len(name) > maxEntryName:
	case base == metadataFile && in.metadata != nil:
		return fault.New(fault.Invalid, "The file contains more than one version. Import each archive separately.")
	case base == metadataFile:
		document, err := readDocument(base, content)
		if err != nil {
			return err
		}
		if in.metadata, err = parseMetadata(document); err != nil {
			return err
		}
		in.digest, in.dir = oci.BlobOf(document).Digest, dir
		return check(in.metadata)
	case base == indexFile && len(in.indexes) < maxImages:
		b, err := in.spool.Add(content)
		in.indexes[dir] = b
		return err
	case strings.HasSuffix(dir, "/blobs/sha256/") && oci.Blob{Digest: digest}.Valid():
		b, err := in.spool.Add(content)
		if in.blobs[b.Digest] = b; err == nil && b.Digest != digest {
			return damaged(msg.New("the blob %s does not match its digest", digest))
		}
		return err
	}
	return nil
}

// reference is the part of an OCI descriptor that Read needs.
type reference struct {
	oci.Blob
	Annotations map[string]string
}

func (in *reader) find(digest string) (oci.Blob, error) {
	b, ok := in.blobs[digest]
	if !ok {
		return b, damaged(msg.New("the blob %s is missing", Shown(digest)))
	}
	return b, nil
}

func (in *reader) decode(name string, b oci.Blob, to any) error {
	document, err := readDocument(name, in.spool.Content(b))
	if err == nil && json.Unmarshal(document, to) != nil {
		return damaged(msg.New("%s is not valid", name))
	}
	return err
}

// trees verifies that the images are complete, and returns their layers by content.
func (in *reader) trees() (map[string]*Tree, error) {
	var index struct{ Manifests []reference }
	if b, ok := in.indexes[in.dir]; !ok {
		return nil, damaged(msg.New("%s is missing", indexFile))
	} else if err := in.decode(indexFile, b, &index); err != nil {
		return nil, err
	}
	if len(index.Manifests) == 0 || len(index.Manifests) > maxImages {
		return nil, damaged(msg.New("%s is not valid", indexFile))
	}
	trees := make(map[string]*Tree)
	for _, entry := range index.Manifests {
		var manifest struct {
			Config      reference
			Layers      []reference
			Annotations map[string]string
		}
		b, err := in.find(entry.Digest)
		if err == nil {
			err = in.decode(b.Digest, b, &manifest)
		}
		if err != nil {
			return nil, err
		}
		if manifest.Annotations[metadataAnnotation] != in.digest {
			return nil, damaged(msg.New("%s does not match its digest", metadataFile))
		}
		for _, r := range append(manifest.Layers, manifest.Config) {
			if b, err = in.find(r.Digest); err != nil {
				return nil, err
			}
			if dir := strings.TrimPrefix(r.Annotations[pathAnnotation], "/"); fs.ValidPath(dir) && dir != "." {
				trees[r.Annotations[contentAnnotation]] = &Tree{in.spool.Content(b), dir}
			}
		}
	}
	return trees, nil
}

func (in *reader) readImage(a *Archive) error {
	config, err := in.find(a.Metadata.Image.Config)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(io.LimitReader(in.spool.Content(config), oci.MaxConfig+1))
	if err != nil {
		return err
	}
	if a.Config, err = oci.ParseConfig(content); err != nil {
		return damaged(msg.OfError(err))
	} else if len(content) > oci.MaxConfig {
		return damaged(msg.New("%s is too large", config.Digest))
	}
	layers := make([]oci.Blob, len(a.Config.Layers))
	for i, digest := range a.Config.Layers {
		if layers[i], err = in.find(digest); err != nil {
			return err
		}
	}
	a.Image, content = oci.NewStored(config, layers)
	_, err = in.spool.Add(bytes.NewReader(content))
	return err
}

func (in *reader) readTrees(a *Archive, trees map[string]*Tree) error {
	m := a.Metadata
	s, err := m.Spec()
	if err != nil {
		return err
	}
	// Each layer is taken once, so the work is proportional to the size of the archive.
	take := func(content string) (tree *Tree) {
		if tree = trees[content]; tree == nil && err == nil {
			err = damaged(msg.New("the layer %s is missing", Shown(content)))
		}
		delete(trees, content)
		return tree
	}
	if len(m.Volumes) > spec.MaxVolumes {
		return damaged(msg.New("%s is not valid", metadataFile))
	}
	if m.Dependencies {
		a.Dependencies = take(dependenciesContent)
	}
	for _, v := range m.Volumes {
		a.Volumes = append(a.Volumes, take(volumeContent+v.Name))
	}
	for _, tree := range append(slices.Clone(a.Volumes), a.Dependencies) {
		if tree != nil && err == nil {
			err = tree.Walk(func(*tar.Header, io.Reader) error { return nil })
		}
	}
	if s.Bundle != "" {
		if tree := take(codeContent); err == nil {
			a.Code, err = readCode(tree, in.spool, s.Bundle)
		}
	}
	if len(m.Files) > 0 {
		if tree := take(filesContent); err == nil {
			err = a.readFiles(tree, in.spool)
		}
	}
	return err
}

// readCode adds the files to the spool, and returns their index, which must have the given ID.
func readCode(tree *Tree, spool Spool, id string) (bundle.Index, error) {
	invalid := func(err error) error {
		return fault.New(fault.Invalid, msg.New("The code in the archive cannot be imported: %s.", err))
	}
	var files []bundle.File
	var size int64
	err := tree.Walk(func(h *tar.Header, content io.Reader) error {
		f := bundle.File{Path: path.Clean(h.Name), Dir: h.Typeflag == tar.TypeDir, Link: h.Linkname}
		switch size += h.Size; {
		case f.Path == ".":
			return nil
		case len(files) == bundle.MaxFiles:
			return invalid(bundle.ErrTooManyFiles)
		case size > bundle.MaxSize:
			return invalid(bundle.ErrTooLarge)
		case h.Typeflag == tar.TypeReg:
			b, err := spool.Add(content)
			if err != nil {
				return err
			}
			f.Size, f.Digest, f.Executable = b.Size, b.Digest, h.Mode&0o100 != 0
		}
		if err := bundle.CheckPath(f.Path); err != nil {
			return invalid(err)
		}
		files = append(files, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	index, err := bundle.NewIndex(files)
	if err != nil {
		return nil, invalid(err)
	}
	if index.Blob().Digest != id {
		return nil, damaged("the code does not match its digest")
	}
	return index, nil
}
