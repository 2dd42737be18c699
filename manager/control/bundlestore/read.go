package bundlestore

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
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
		return s.readError(ctx, err)
	})
}

func (s *Store) readError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, oci.ErrMismatch) || errors.Is(err, fs.ErrNotExist):
		return ErrDamaged
	case errors.Is(err, io.ErrClosedPipe):
		return err
	}
	return s.storeError(ctx, err)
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

// Frozen returns the package list of dependencies. ok is false if they have none.
func (s *Store) Frozen(ctx context.Context, b *state.Bundle) (list environment.Frozen, ok bool, err error) {
	if b.Environment.Packages.Digest == "" {
		return list, false, nil
	}
	r := s.Open(ctx, b.Environment.Packages)
	defer r.Close()
	content, err := io.ReadAll(r)
	if err == nil {
		err = json.Unmarshal(content, &list)
	}
	return list, err == nil, err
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
		return nil, fault.New(fault.NotFound, msg.New("The code has no file %s.", name))
	}
	if file.Size == 0 {
		return nil, nil
	}
	parts := index.Parts()
	for i := 0; i < len(parts) && len(parts) == len(b.Parts); i++ {
		if offset, ok := file.OffsetIn(parts[i]); ok {
			content, err := s.readAt(ctx, b.Parts[i], offset, oci.Blob{Digest: file.Digest, Size: file.Size}, limit)
			return content, s.readError(ctx, err)
		}
	}
	return nil, ErrDamaged
}

// readAt verifies a file by its own digest, so the rest of its part is not read.
func (s *Store) readAt(ctx context.Context, part oci.Blob, offset int64, file oci.Blob, limit int64) ([]byte, error) {
	store, err := s.cfg.Content(ctx)
	if err != nil {
		return nil, err
	}
	r, err := store.Get(ctx, oci.Key(part.Digest), offset, file.Size)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	verified := file.Verify(r)
	content, err := io.ReadAll(io.LimitReader(verified, limit))
	if err == nil {
		_, err = io.Copy(io.Discard, verified)
	}
	return content, err
}
