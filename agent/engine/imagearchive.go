package engine

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"runtime"
	"strconv"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/wire"
)

const (
	// These bound the memory for an image archive. Documents are its manifests and configurations.
	maxArchiveEntries = 10_000
	maxDocument       = 4 << 20
	maxDocuments      = 32 << 20
	// maxManifestDepth allows for nested indexes.
	maxManifestDepth = 4
)

var errBadArchive = msg.Error("the image archive is incomplete or not valid")

// imageArchive rewrites an untrusted archive for docker load. The output has the same files under numbers instead of
// their names, and a new manifest.json. It therefore has exactly one image and one tag, whatever the input has.
type imageArchive struct {
	out       *tar.Writer
	files     map[string]archiveFile // by name in the input
	links     map[string]string
	documents map[string][]byte // by digest
	held      int64             // bytes in documents
}

type archiveFile struct{ name, digest string }

// archiveManifest is an element of manifest.json.
type archiveManifest struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// rewriteArchive returns the manifests that lead from the exact image's ID or digest to its configuration. If it
// fails, the output lacks its manifest.json, so Docker loads nothing. Docker verifies the layers.
func rewriteArchive(out io.Writer, in io.Reader, x *wire.ExactImage, tag string, trusted bool) ([][]byte, error) {
	a := imageArchive{out: tar.NewWriter(out), files: make(map[string]archiveFile), links: make(map[string]string),
		documents: make(map[string][]byte)}
	if err := a.copyFiles(tar.NewReader(in)); err != nil {
		return nil, err
	}
	if _, err := io.Copy(io.Discard, io.LimitReader(in, maxDocument)); err != nil { // padding
		return nil, err
	}
	var images []archiveManifest
	if json.Unmarshal(a.documents[a.file("manifest.json").digest], &images) != nil || len(images) != 1 {
		return nil, errBadArchive
	}
	config := a.file(images[0].Config)
	if err := checkArchitecture(a.documents[config.digest]); err != nil {
		return nil, err
	}
	proof, verified := a.prove(x.Digest, config.digest, maxManifestDepth)
	if !verified {
		proof, verified = a.prove(x.ID, config.digest, maxManifestDepth)
	}
	if !verified && !trusted {
		return nil, msg.Error(msg.New("the copy cannot be verified as the image %s", x.Hash()))
	}
	manifest := archiveManifest{Config: config.name, RepoTags: []string{tag}, Layers: []string{}}
	for _, name := range images[0].Layers {
		layer := a.file(name)
		if layer.name == "" {
			return nil, errBadArchive
		}
		manifest.Layers = append(manifest.Layers, layer.name)
	}
	text, err := json.Marshal([]archiveManifest{manifest})
	if err == nil {
		err = writeArchiveFile(a.out, "manifest.json", text)
	}
	if err != nil {
		return nil, err
	}
	return proof, a.out.Close()
}

func (a *imageArchive) copyFiles(in *tar.Reader) error {
	for n := range maxArchiveEntries {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the image archive: %w", err)
		}
		if len(header.Name)+len(header.Linkname) > 1024 {
			return errBadArchive
		}
		switch name := path.Clean(header.Name); header.Typeflag {
		case tar.TypeSymlink: // the classic store's form of a repeated layer
			a.links[name] = path.Join(path.Dir(name), header.Linkname)
		case tar.TypeReg:
			if a.files[name], err = a.copyFile(strconv.Itoa(n), header.Size, in); err != nil {
				return err
			}
		}
	}
	return errBadArchive
}

// copyFile computes the digest only of files that may be documents.
func (a *imageArchive) copyFile(name string, size int64, in io.Reader) (archiveFile, error) {
	file := archiveFile{name: name}
	if size > maxDocument {
		if err := a.out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size}); err != nil {
			return file, err
		}
		_, err := io.CopyBuffer(a.out, in, make([]byte, 256<<10))
		return file, err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(in, content); err != nil {
		return file, fmt.Errorf("reading the image archive: %w", err)
	}
	if json.Valid(content) {
		if a.held += size; a.held > maxDocuments {
			return file, errBadArchive
		}
		file.digest = digestOf(content)
		a.documents[file.digest] = content
	}
	return file, writeArchiveFile(a.out, name, content)
}

func (a *imageArchive) file(name string) archiveFile {
	name = path.Clean(name)
	if target, ok := a.links[name]; ok {
		name = target
	}
	return a.files[name]
}

// prove returns the documents that lead from a digest to a configuration. It visits each document once.
func (a *imageArchive) prove(digest, config string, depth int) (proof [][]byte, ok bool) {
	if digest == config {
		return nil, true
	}
	var manifest ociDocument
	document := a.documents[digest]
	delete(a.documents, digest)
	if depth == 0 || json.Unmarshal(document, &manifest) != nil {
		return nil, false
	}
	for _, next := range append(manifest.Manifests, manifest.Config) {
		if proof, ok := a.prove(next.Digest, config, depth-1); ok {
			return append(proof, document), true
		}
	}
	return nil, false
}

// checkArchitecture rejects what a pull would reject. Docker loads any image.
func checkArchitecture(config []byte) error {
	var image struct{ Architecture string }
	if json.Unmarshal(config, &image) != nil {
		return errBadArchive
	}
	if oci.RunsOn(image.Architecture, runtime.GOARCH) {
		return nil
	}
	return msg.Error(msg.New("the image is built for the CPU architecture %s, and this Docker host has %s",
		image.Architecture, runtime.GOARCH))
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func writeArchiveFile(out *tar.Writer, name string, content []byte) error {
	if err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}); err != nil {
		return err
	}
	if _, err := io.Copy(out, bytes.NewReader(content)); err != nil {
		return err
	}
	return out.Flush()
}
