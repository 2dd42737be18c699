package bundlestore

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// roomStep is how many bytes are written between checks of the free disk space.
const roomStep = 16 << 20

var errNoRoom = fault.New(fault.NoRoom, "The manager is low on disk space. Try again later, or contact an "+
	"administrator.")

// Spool holds content in a temporary file, by digest. It is not safe for concurrent use.
type Spool struct {
	file          *os.File
	room          func(int64) error
	size, allowed int64
	offsets       map[oci.Blob]int64
}

// NewSpool returns an empty Spool, which the caller must close.
func (s *Store) NewSpool() (*Spool, error) {
	f, err := os.CreateTemp(s.cfg.Dir, "bundle-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return &Spool{file: f, room: s.cfg.Room, offsets: make(map[oci.Blob]int64)}, nil
}

// Add reads r to its end.
func (s *Spool) Add(r io.Reader) (oci.Blob, error) {
	start, sum := s.size, sha256.New()
	n, err := io.Copy(io.MultiWriter((*spoolWriter)(s), sum), r)
	if err != nil {
		return oci.Blob{}, err
	}
	b := oci.Blob{Digest: fmt.Sprintf("sha256:%x", sum.Sum(nil)), Size: n}
	s.offsets[b] = start
	return b, nil
}

// Content returns what Add has read, or nil.
func (s *Spool) Content(b oci.Blob) *io.SectionReader {
	offset, ok := s.offsets[b]
	if !ok && b != oci.BlobOf(nil) {
		return nil
	}
	return io.NewSectionReader(s.file, offset, b.Size)
}

// put writes a blob unless the project has it. The spool has computed its digest, so it is not hashed again.
func (s *Spool) put(ctx context.Context, store blob.Store, reserved state.BlobUpload) error {
	if reserved.Stored {
		if has, err := oci.Has(ctx, store, reserved.Blob); err != nil || has {
			return err
		}
	}
	content := s.Content(reserved.Blob)
	if content == nil {
		return fmt.Errorf("the spool has no blob %s", reserved.Digest)
	}
	return store.Put(ctx, oci.Key(reserved.Digest), content, reserved.Size)
}

// Close frees the disk space.
func (s *Spool) Close() error { return s.file.Close() }

type spoolWriter Spool

func (w *spoolWriter) Write(p []byte) (int, error) {
	if w.room != nil && w.size+int64(len(p)) > w.allowed {
		if w.room(roomStep) != nil {
			return 0, errNoRoom
		}
		w.allowed = w.size + roomStep
	}
	n, err := w.file.Write(p)
	w.size += int64(n)
	return n, err
}
