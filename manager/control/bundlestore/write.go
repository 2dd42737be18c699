package bundlestore

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// streamPart is the size of the parts of a stream, and so of its temporary file.
const streamPart = 256 << 20

// maxLookups hides the latency of a remote store, in which an environment has hundreds of parts.
const maxLookups = 16

// MaxStream is the largest stream that PutStream accepts.
const MaxStream int64 = streamPart * state.MaxBundleParts

// PutCode writes the blobs of a bundle of code. Content comes from the spool, or else from base, an optional earlier
// bundle of the project. The caller commits the result with state.BundleStored.
func (s *Store) PutCode(ctx context.Context, project string, index bundle.Index, spool *Spool,
	base *state.Bundle) (b state.Bundle, err error) {
	parts, reused := index.Parts(), make(map[int]oci.Blob)
	if base != nil {
		if err := s.takeFromBase(ctx, base, parts, reused, spool); err != nil {
			return b, err
		}
	}
	content := func(f bundle.File) (io.Reader, error) {
		if r := spool.Content(oci.Blob{Digest: f.Digest, Size: f.Size}); r != nil {
			return r, nil
		}
		return nil, fault.New(fault.Conflict, msg.New("The file %s is missing from the upload, or has changed during "+
			"it. Deploy again.", f.Path))
	}
	sources := []source{sourceOf(index.Encode())}
	b = state.Bundle{Project: project, ID: sources[0].Digest, Kind: state.CodeBundle, Index: sources[0].Blob}
	b.Files, _ = index.Count()
	for i, part := range parts {
		one := source{reused[i], func(w io.Writer) error {
			buffer := bufio.NewWriterSize(w, 256<<10)
			if err := bundle.WritePart(buffer, part, content); err != nil {
				return err
			}
			return buffer.Flush()
		}, base == nil}
		if one.Digest == "" {
			if one.Blob, err = oci.Measure(one.write); err != nil {
				return b, err
			}
		}
		sources, b.Parts = append(sources, one), append(b.Parts, one.Blob)
	}
	if err := s.checkRoom(&b); err != nil {
		return b, err
	}
	b.At = time.Now().UTC()
	return b, s.put(ctx, project, sources...)
}

// takeFromBase notes the parts that base has too, and adds its files that the other parts need to the spool.
func (s *Store) takeFromBase(ctx context.Context, base *state.Bundle, parts [][]bundle.File, reused map[int]oci.Blob,
	spool *Spool) error {
	index, err := s.Index(ctx, base)
	if err != nil {
		return err
	}
	former, needed := index.Parts(), make(map[string]bool)
	for i, part := range parts {
		at := slices.IndexFunc(former, func(other []bundle.File) bool { return slices.Equal(other, part) })
		if at >= 0 && len(former) == len(base.Parts) {
			reused[i] = base.Parts[at]
			continue
		}
		for _, f := range part {
			needed[f.Digest] = true
		}
	}
	missing := func(f bundle.File) bool {
		return needed[f.Digest] && spool.Content(oci.Blob{Digest: f.Digest, Size: f.Size}) == nil
	}
	return s.Walk(ctx, base, index, missing, func(_ bundle.File, r io.Reader) error {
		_, err := spool.Add(r)
		return err
	})
}

// Complete reports whether the store has an object of the right size for each blob of a bundle, and none is
// marked as damaged.
func (s *Store) Complete(ctx context.Context, b *state.Bundle) (bool, error) {
	var damaged []oci.Blob
	err := s.cfg.Node.Store().View(func(tx *state.Tx) error {
		damaged = tx.DamagedAmong(b.Blobs())
		return nil
	})
	if err != nil || len(damaged) > 0 {
		return false, err
	}
	store, err := s.cfg.Content(ctx)
	if err != nil {
		return false, err
	}
	group, lookups := errgroup.WithContext(ctx)
	group.SetLimit(maxLookups)
	for _, one := range b.Blobs() {
		group.Go(func() error {
			has, err := oci.Has(lookups, store, one)
			if err == nil && !has {
				err = ErrDamaged
			}
			return err
		})
	}
	if err = group.Wait(); err == nil || errors.Is(err, ErrDamaged) {
		return err == nil, nil
	}
	return false, s.storeError(ctx, err)
}

// PutStream writes a tar stream of up to limit bytes as the parts of b, which needs a project and a kind. An empty ID
// is derived from the content. The stream is not validated. The caller commits the result with state.BundleStored.
func (s *Store) PutStream(ctx context.Context, b state.Bundle, stream io.Reader, limit int64) (state.Bundle, error) {
	limit, b.Parts = min(limit, MaxStream), nil
	for more := true; more; {
		spool, err := s.NewSpool()
		if err != nil {
			return b, err
		}
		more, err = s.putPart(ctx, &b, spool, stream, limit)
		if spool.Close(); err != nil {
			return b, err
		}
	}
	if b.ID == "" {
		b.ID = oci.BlobOf(fmt.Append(nil, b.Kind, b.Parts)).Digest
	}
	b.At = time.Now().UTC()
	return b, nil
}

func (s *Store) putPart(ctx context.Context, b *state.Bundle, spool *Spool, stream io.Reader,
	limit int64) (more bool, err error) {
	part, err := spool.Add(io.LimitReader(stream, min(streamPart, limit-b.Size()+1)))
	if err != nil || part.Size == 0 {
		return false, err
	}
	if b.Parts = append(b.Parts, part); b.Size() > limit {
		return false, errTooLarge(limit)
	}
	if err := s.checkRoom(b); err != nil {
		return false, err
	}
	return part.Size == streamPart, s.PutBlob(ctx, b.Project, spool, part)
}

// PutBlob writes a blob of the spool, which counts towards the project's quota from then on.
func (s *Store) PutBlob(ctx context.Context, project string, spool *Spool, b oci.Blob) error {
	return s.putBlobs(ctx, project, spool, b)
}

func (s *Store) putBlobs(ctx context.Context, project string, spool *Spool, blobs ...oci.Blob) error {
	store, uploads, err := s.reserve(ctx, project, blobs)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(batchWriters)
	for _, u := range uploads {
		group.Go(func() error {
			err := s.storeError(ctx, spool.put(ctx, store, u))
			if err == nil && !u.Stored {
				_, err = s.cfg.Node.Propose(ctx, &state.ImageBlobStored{Project: project, Blob: u.Blob, At: time.Now().UTC()})
			}
			return err
		})
	}
	return group.Wait()
}

// PutPackages writes the package list of dependencies, and sets it in b. The bundle then needs state.Level7.
func (s *Store) PutPackages(ctx context.Context, b *state.Bundle, list *environment.Frozen) error {
	content, err := json.Marshal(list)
	if err != nil {
		return fmt.Errorf("encoding the package list: %w", err)
	}
	b.Environment.Packages = oci.BlobOf(content)
	return s.put(ctx, b.Project, sourceOf(content))
}
