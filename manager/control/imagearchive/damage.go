package imagearchive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

// markBatch is how many blobs are marked at a time.
const markBatch = 1000

// Corrupt marks and deletes a blob whose content does not match its key, so that no upload reuses it. It reads the
// object again, because an upload may have replaced it. It must run on the leader, and does nothing below level 7.
func (a *Archive) Corrupt(ctx context.Context, store blob.Store, key string) error {
	digest, ok := oci.DigestOf(key)
	if !ok {
		return nil
	}
	return a.examine(ctx, store, []string{digest})
}

// examine reads blobs in full, records their condition, and deletes the corrupt ones.
func (a *Archive) examine(ctx context.Context, store blob.Store, digests []string) error {
	if level, err := a.state.FeatureLevel(); err != nil || level < state.Level7 {
		return err
	}
	for batch := range slices.Chunk(digests, markBatch) {
		if err := a.examineBatch(ctx, store, batch); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) examineBatch(ctx context.Context, store blob.Store, digests []string) error {
	// Otherwise, one call could end the condemnation under which another one is still deleting.
	select {
	case a.examining <- struct{}{}:
		defer func() { <-a.examining }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var marks map[string]state.DamagedBlob
	err := a.state.View(func(tx *state.Tx) (err error) {
		marks, err = tx.DamagedBlobs()
		return err
	})
	if err != nil {
		return err
	}
	var found state.BlobsVerified
	corrupt := make(map[string]blob.Info)
	for _, digest := range digests {
		_, marked := marks[digest]
		switch info, intact, err := readBlob(ctx, store, digest); {
		case isLost(err):
			if !marked {
				found.Missing = append(found.Missing, digest)
			}
		case err != nil:
			return err
		case !intact:
			found.Corrupt, corrupt[digest] = append(found.Corrupt, digest), info
		case marked:
			found.Intact = append(found.Intact, digest)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	condemned, err := a.record(ctx, found)
	if err != nil {
		return err
	}
	return a.deleteCorrupt(ctx, store, condemned, corrupt)
}

// deleteCorrupt deletes condemned blobs, unless an upload has replaced them since they were read. After a failure, they
// stay condemned until that expires, because the deletion may still arrive.
func (a *Archive) deleteCorrupt(ctx context.Context, store blob.Store, condemned []string,
	read map[string]blob.Info) error {
	var outcome state.BlobsVerified
	for _, digest := range condemned {
		now, err := store.Stat(ctx, oci.Key(digest))
		if err == nil && (now.Size != read[digest].Size || !now.Modified.Equal(read[digest].Modified)) {
			if _, intact, err := readBlob(ctx, store, digest); err != nil {
				return err
			} else if intact {
				outcome.Intact = append(outcome.Intact, digest)
				continue
			}
		}
		if err == nil {
			a.cfg.Logger.Warn("deleting a corrupt object of the content store", "key", oci.Key(digest))
			err = store.Delete(ctx, oci.Key(digest))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		outcome.Missing = append(outcome.Missing, digest)
	}
	_, err := a.record(ctx, outcome)
	return err
}

func (a *Archive) record(ctx context.Context, c state.BlobsVerified) (condemned []string, err error) {
	if len(c.Missing)+len(c.Corrupt)+len(c.Intact) == 0 {
		return nil, nil
	}
	c.At = time.Now().UTC()
	result, err := a.cfg.Node.Propose(ctx, &c)
	condemned, _ = result.([]string)
	return condemned, err
}

// readBlob reports whether an object matches its digest. info is from before the read.
func readBlob(ctx context.Context, store blob.Store, digest string) (info blob.Info, intact bool, err error) {
	if info, err = store.Stat(ctx, oci.Key(digest)); err != nil {
		return info, false, err
	}
	content, err := store.Get(ctx, oci.Key(digest), 0, -1)
	if err != nil {
		return info, false, err
	}
	defer content.Close()
	actual, err := oci.Measure(func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
	return info, actual.Digest == digest, err
}

func digestsOf(blobs []oci.Blob) (digests []string) {
	for _, b := range blobs {
		digests = append(digests, b.Digest)
	}
	return digests
}

// damagedAmong returns the blobs that are marked as damaged.
func (a *Archive) damagedAmong(blobs ...oci.Blob) (damaged []oci.Blob, err error) {
	err = a.state.View(func(tx *state.Tx) error {
		damaged = tx.DamagedAmong(blobs)
		return nil
	})
	return damaged, err
}

// lacking returns the blobs that are marked as damaged, or for which the store has no object of the right size.
func (a *Archive) lacking(ctx context.Context, store blob.Store, blobs []oci.Blob) ([]oci.Blob, error) {
	list, err := a.damagedAmong(blobs...)
	for i := 0; i < len(blobs) && err == nil; i++ {
		var has bool
		if has, err = oci.Has(ctx, store, blobs[i]); !has && !slices.Contains(list, blobs[i]) {
			list = append(list, blobs[i])
		}
	}
	return list, err
}
