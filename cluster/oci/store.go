package oci

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"kiosc/cluster/blob"
)

// Prefix is the section of the content store that holds images.
const Prefix = "images/"

const blobPrefix = Prefix + "blobs/sha256/"

// Key returns a blob's key in the content store.
func Key(digest string) string { return Prefix + blobPath(digest) }

// DigestOf is the reverse of Key. ok is false for any other object.
func DigestOf(key string) (digest string, ok bool) {
	hex, ok := strings.CutPrefix(key, blobPrefix)
	return "sha256:" + hex, ok && Blob{Digest: "sha256:" + hex}.Valid()
}

func blobPath(digest string) string { return "blobs/" + strings.Replace(digest, ":", "/", 1) }

// InputError is a failure of the content that Put reads, as opposed to one of the store.
type InputError struct{ error }

func (e InputError) Unwrap() error { return e.error }

// Put stores a blob if the content matches it.
func Put(ctx context.Context, store blob.Store, b Blob, content io.Reader) error {
	v := verify(content, b)
	if b.Size == 0 { // a store need not read an empty object
		if _, err := io.Copy(io.Discard, v); err != nil {
			return InputError{err}
		}
	}
	err := store.Put(ctx, Key(b.Digest), v, b.Size)
	if err != nil && v.err != nil && v.err != io.EOF {
		return InputError{v.err}
	}
	return err
}

// Has reports whether the store has an object of the blob's size.
func Has(ctx context.Context, store blob.Store, b Blob) (bool, error) {
	info, err := store.Stat(ctx, Key(b.Digest))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && info.Size == b.Size, err
}

// Copy writes a stored blob to w. If the blob is damaged, it fails before the last bytes.
func Copy(ctx context.Context, w io.Writer, store blob.Store, b Blob) error {
	r, err := store.Get(ctx, Key(b.Digest), 0, -1)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.CopyBuffer(w, verify(r, b), make([]byte, 256<<10))
	return err
}

// Stored is an image in the store.
type Stored struct {
	Manifest, Config Blob
	Layers           []Blob
}

// Blobs returns each blob of the image once.
func (s Stored) Blobs() []Blob { return unique(append([]Blob{s.Manifest, s.Config}, s.Layers...)) }

// Size is the total size of the image's blobs.
func (s Stored) Size() (size int64) {
	for _, b := range s.Blobs() {
		size += b.Size
	}
	return size
}

func unique(all []Blob) (list []Blob) {
	seen := make(map[string]bool)
	for _, b := range all {
		if !seen[b.Digest] {
			seen[b.Digest], list = true, append(list, b)
		}
	}
	return list
}

// WriteTar writes the image, without a name, in the format of docker load. The index comes last, so that nothing is
// loaded from a truncated stream.
func (s Stored) WriteTar(ctx context.Context, w io.Writer, store blob.Store) error {
	out := tar.NewWriter(w)
	for _, b := range unique(append([]Blob{s.Config}, s.Layers...)) {
		if err := out.WriteHeader(&tar.Header{Name: blobPath(b.Digest), Size: b.Size, Mode: 0o644}); err != nil {
			return err
		}
		if err := Copy(ctx, out, store, b); err != nil {
			return fmt.Errorf("%s: %w", Key(b.Digest), err)
		}
	}
	image := classicManifest{Config: blobPath(s.Config.Digest), Layers: []string{}}
	for _, layer := range s.Layers {
		image.Layers = append(image.Layers, blobPath(layer.Digest))
	}
	index, _ := json.Marshal([]classicManifest{image}) // it has only strings
	if err := out.WriteHeader(&tar.Header{Name: classicIndex, Size: int64(len(index)), Mode: 0o644}); err != nil {
		return err
	}
	if _, err := out.Write(index); err != nil {
		return err
	}
	return out.Close()
}
