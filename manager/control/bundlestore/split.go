package bundlestore

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// These values decide where a part ends. After a change, new bundles share few parts with the stored ones.
const (
	// meanPart is the expected size of a part. A file of that size has a part of its own.
	meanPart = 4 << 20
	// The parts beyond fineParts have at least coarsePart bytes, so that MaxSplit fits into state.MaxBundleParts.
	fineParts  = 380
	coarsePart = 64 << 20
	// entryWeight makes empty files count.
	entryWeight = 512
)

// MaxSplit is the largest stream that PutSplit accepts.
const MaxSplit int64 = (state.MaxBundleParts - fineParts - 1) * coarsePart

const (
	// A batch of parts is reserved with one proposal. Up to three batches are in temporary files.
	batchSize  = 64 << 20
	batchParts = oci.MaxLayers
	// batchWriters hides the latency of the store.
	batchWriters = 4
)

// Splitter cuts a tar stream into parts. The cuts depend only on the adjacent file, so a stream with a few other files
// has mostly the same parts.
type Splitter struct {
	ctx         context.Context
	store       *Store
	full        chan<- batch
	limit, size int64
	parts       []oci.Blob

	batch    batch
	buffer   *bufio.Writer // writes to sum and to the batch's spool
	sum      hash.Hash
	partSize int64
	cutNext  bool // the current entry ends its part
}

type batch struct {
	spool *Spool
	parts []oci.Blob
}

// PutSplit is PutStream for a stream that is likely to resemble an earlier one of the project. b needs an ID.
func (s *Store) PutSplit(ctx context.Context, b state.Bundle, limit int64,
	write func(*Splitter) error) (state.Bundle, error) {
	group, ctx := errgroup.WithContext(ctx)
	full := make(chan batch, 1)
	group.Go(func() (err error) {
		stored := state.Bundle{Project: b.Project, ID: b.ID}
		for one := range full {
			stored.Parts = append(stored.Parts, one.parts...)
			err = s.putBatch(ctx, &stored, one)
			if one.spool.Close(); err != nil {
				return err
			}
		}
		return nil
	})
	w := &Splitter{ctx: ctx, store: s, full: full, limit: min(limit, MaxSplit), sum: sha256.New(),
		buffer: bufio.NewWriterSize(nil, 256<<10)}
	group.Go(func() error {
		defer close(full)
		return w.run(write)
	})
	err := group.Wait()
	for left := range full {
		left.spool.Close()
	}
	b.Parts, b.At = w.parts, time.Now().UTC()
	return b, err
}

// putBatch writes the last parts of b.
func (s *Store) putBatch(ctx context.Context, b *state.Bundle, one batch) error {
	if err := s.checkRoom(b); err != nil {
		return err
	}
	return s.putBlobs(ctx, b.Project, one.spool, one.parts...)
}

func (w *Splitter) run(write func(*Splitter) error) (err error) {
	defer func() {
		if w.batch.spool != nil {
			w.batch.spool.Close()
		}
	}()
	if err = write(w); err == nil {
		err = w.cut()
	}
	if err == nil && w.batch.spool != nil {
		err = w.send()
	}
	return err
}

// Entry must be called between the entries of the stream, with the name and the size of the next one.
func (w *Splitter) Entry(name string, size int64) error {
	due := w.cutNext || size >= meanPart
	sum := sha256.Sum256([]byte(name))
	w.cutNext = int64(binary.BigEndian.Uint32(sum[:])%meanPart) < size+entryWeight
	if due && (len(w.parts) < fineParts || w.partSize >= coarsePart) {
		return w.cut()
	}
	return nil
}

func (w *Splitter) Write(p []byte) (int, error) {
	if w.size += int64(len(p)); w.size > w.limit {
		return 0, errTooLarge(w.limit)
	}
	if w.partSize >= streamPart { // limits the temporary files
		if err := w.cut(); err != nil {
			return 0, err
		}
	}
	if w.batch.spool == nil {
		spool, err := w.store.NewSpool()
		if err != nil {
			return 0, err
		}
		w.batch.spool = spool
		w.buffer.Reset(io.MultiWriter((*spoolWriter)(spool), w.sum))
	}
	w.partSize += int64(len(p))
	return w.buffer.Write(p)
}

func errTooLarge(limit int64) error {
	return fault.New(fault.Conflict, msg.New("The files exceed the limit of %s.", msg.Bytes(limit)))
}

func (w *Splitter) cut() error {
	if w.partSize == 0 {
		return nil
	}
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	part, spool := oci.Blob{Digest: fmt.Sprintf("sha256:%x", w.sum.Sum(nil)), Size: w.partSize}, w.batch.spool
	spool.offsets[part] = spool.size - part.Size
	if w.parts, w.partSize = append(w.parts, part), 0; !slices.Contains(w.batch.parts, part) {
		w.batch.parts = append(w.batch.parts, part)
	}
	if w.sum.Reset(); spool.size < batchSize && len(w.batch.parts) < batchParts {
		return nil
	}
	return w.send()
}

func (w *Splitter) send() error {
	select {
	case w.full <- w.batch:
		w.batch = batch{}
		return nil
	case <-w.ctx.Done():
		return context.Cause(w.ctx)
	}
}
