package bundlestore

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// ErrDamaged means that the content store has lost or changed a blob.
var ErrDamaged = fault.New(fault.Conflict, "The stored files are missing or damaged. Deploy the folder again, or "+
	"contact an administrator.")

// Open returns the concatenation of some blobs, such as Bundle.Parts. A damaged one fails before its last bytes.
func (s *Store) Open(ctx context.Context, blobs ...oci.Blob) io.ReadCloser {
	return Pipe(func(w io.Writer) error {
		store, err := s.cfg.Content(ctx)
		for i := 0; i < len(blobs) && err == nil; i++ {
			err = oci.Copy(ctx, w, store, blobs[i])
		}
		switch {
		case errors.Is(err, oci.ErrMismatch) || errors.Is(err, fs.ErrNotExist):
			return ErrDamaged
		case errors.Is(err, io.ErrClosedPipe):
			return err
		}
		return s.storeError(ctx, err)
	})
}

// Index returns the files of a bundle of code.
func (s *Store) Index(ctx context.Context, b *state.Bundle) (index bundle.Index, err error) {
	r := s.Open(ctx, b.Index)
	defer r.Close()
	content, err := io.ReadAll(r)
	if err == nil {
		err = json.Unmarshal(content, &index)
	}
	return index, err
}

// Walk calls f for the regular files of a bundle of code that want selects. It reads only the parts that have any.
func (s *Store) Walk(ctx context.Context, b *state.Bundle, index bundle.Index, want func(bundle.File) bool,
	f func(bundle.File, io.Reader) error) error {
	parts := index.Parts()
	if len(parts) != len(b.Parts) {
		return ErrDamaged
	}
	wanted := func(file bundle.File) bool { return file.Regular() && want(file) }
	for i, part := range parts {
		if !slices.ContainsFunc(part, wanted) {
			continue
		}
		r := s.Open(ctx, b.Parts[i])
		err := walkPart(r, part, wanted, f)
		if r.Close(); err != nil {
			return err
		}
	}
	return nil
}

func walkPart(r io.Reader, part []bundle.File, wanted func(bundle.File) bool,
	f func(bundle.File, io.Reader) error) error {
	entries := tar.NewReader(r)
	for _, file := range part {
		h, err := entries.Next()
		switch {
		case errors.Is(err, tar.ErrHeader) || errors.Is(err, io.EOF) || err == nil && h.Name != file.Path:
			err = ErrDamaged
		case err == nil && wanted(file):
			err = f(file, entries)
		}
		if err != nil {
			return err
		}
	}
	_, err := io.Copy(io.Discard, r) // the digest is verified at the end
	return err
}

// ReadFile returns up to limit bytes of a file in a bundle of code. It follows links.
func (s *Store) ReadFile(ctx context.Context, b *state.Bundle, index bundle.Index, name string,
	limit int64) ([]byte, error) {
	file, ok := index.FindContent(name)
	if !ok {
		return nil, fault.New(fault.NotFound, msg.New("The bundle has no file %s.", name))
	}
	var content bytes.Buffer
	err := s.Walk(ctx, b, index, func(f bundle.File) bool { return f == file }, func(_ bundle.File, r io.Reader) error {
		_, err := io.Copy(&content, io.LimitReader(r, limit))
		return err
	})
	return content.Bytes(), err
}
