// Package bundlestore reads and writes bundles in the content store. It authorizes nothing.
//
// Invariants:
//   - A blob is reserved in the state before it is written, and a bundle is recorded only after all its blobs.
//   - Every digest is computed from the content, and every read is verified.
//   - No part is held in memory. Temporary files have no name and leave space for the Raft log.
package bundlestore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// A write waits up to collectPatience for garbage collection to release a blob.
const (
	collectPatience = 15 * time.Second
	collectPoll     = 500 * time.Millisecond
)

// Node is this manager's part in the Raft cluster; *consensus.Node is one.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Store() *state.Store
}

// Config holds the dependencies of a Store.
type Config struct {
	Node Node
	// Content returns the content store, or a user-facing error.
	Content func(context.Context) (blob.Store, error)
	// Dir holds temporary files. Room is optional, and fails if its disk cannot spare that many bytes.
	Dir    string
	Room   func(bytes int64) error
	Logger *slog.Logger
}

// Store is safe for concurrent use.
type Store struct{ cfg Config }

// New returns a Store.
func New(cfg Config) *Store { return &Store{cfg} }

// source is a blob with a function that writes its content.
type source struct {
	oci.Blob
	write func(io.Writer) error
	// verify replaces a stored copy that has the right size but other content.
	verify bool
}

func sourceOf(content []byte) source {
	return source{oci.BlobOf(content), func(w io.Writer) error {
		_, err := io.Copy(w, bytes.NewReader(content))
		return err
	}, true}
}

// put reserves blobs, and writes those that the project does not have.
func (s *Store) put(ctx context.Context, project string, sources ...source) error {
	var blobs []oci.Blob
	for _, one := range sources {
		blobs = append(blobs, one.Blob)
	}
	store, uploads, err := s.reserve(ctx, project, blobs)
	for i := 0; i < len(uploads) && err == nil; i++ {
		err = s.write(ctx, store, uploads[i], sources[i])
	}
	return err
}

func (s *Store) reserve(ctx context.Context, project string, blobs []oci.Blob) (blob.Store, []state.BlobUpload, error) {
	store, err := s.cfg.Content(ctx)
	if err != nil {
		return nil, nil, err
	}
	uploads, err := Reserve(ctx, s.cfg.Node, &state.ImageUploadStarted{Project: project, Blobs: blobs,
		At: time.Now().UTC()})
	return store, uploads, err
}

// write skips a blob that the project has.
func (s *Store) write(ctx context.Context, store blob.Store, reserved state.BlobUpload, one source) (err error) {
	has := reserved.Stored
	if has {
		has, err = oci.Has(ctx, store, one.Blob)
	}
	if has && one.verify {
		has = oci.Copy(ctx, io.Discard, store, one.Blob) == nil
	}
	if err == nil && !has {
		content := Pipe(one.write)
		err = oci.Put(ctx, store, one.Blob, content)
		if content.Close(); err == nil {
			return Rewritten(ctx, s.cfg.Node, one.Blob)
		}
	}
	return s.storeError(ctx, err)
}

// Rewritten clears the damage marks, if any, of reserved blobs that the caller has just written.
func Rewritten(ctx context.Context, node Node, blobs ...oci.Blob) error {
	c := &state.BlobsVerified{At: time.Now().UTC()}
	err := node.Store().View(func(tx *state.Tx) error {
		for _, b := range tx.DamagedAmong(blobs) {
			c.Intact = append(c.Intact, b.Digest)
		}
		return nil
	})
	if err == nil && len(c.Intact) > 0 {
		_, err = node.Propose(ctx, c)
	}
	return err
}

// Reserve proposes the command, and repeats it while garbage collection blocks one of the blobs.
func Reserve(ctx context.Context, node Node, c *state.ImageUploadStarted) ([]state.BlobUpload, error) {
	for deadline := time.Now().Add(collectPatience); ; c.At = time.Now().UTC() {
		result, err := node.Propose(ctx, c)
		if !errors.Is(err, state.ErrCollecting) || time.Now().After(deadline) {
			uploads, _ := result.([]state.BlobUpload)
			return uploads, err
		}
		if backoff.Sleep(ctx, collectPoll) != nil {
			return nil, err
		}
	}
}

func (s *Store) checkRoom(b *state.Bundle) error {
	return s.cfg.Node.Store().View(func(tx *state.Tx) error { return tx.CheckBundleRoom(b.Project, b.ID, b.Blobs()) })
}

// storeError keeps paths and server responses from users.
func (s *Store) storeError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil || errors.As(err, new(*fault.Error)) {
		return err
	}
	s.cfg.Logger.Error("cannot read or write a bundle in the content store", "error", err)
	return fault.New(fault.Unavailable, "The content store is unavailable. Try again later, or contact an "+
		"administrator.")
}

// Pipe is oci.Pipe.
func Pipe(write func(io.Writer) error) io.ReadCloser { return oci.Pipe(write) }
