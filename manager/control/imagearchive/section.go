package imagearchive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
)

const (
	// deleteBatch is how many blobs are condemned at a time.
	deleteBatch = 100
	// deleteTimeout leaves a margin for the clocks of other managers.
	deleteTimeout = state.CondemnedLife / 5
	// maxGarbage bounds the memory of one collection. The next one continues.
	maxGarbage = 100_000
)

// Verify reports each image and bundle that has a missing or damaged blob, and updates the marks of those blobs. Unless
// full is set, it compares only the sizes of unmarked blobs.
func (a *Archive) Verify(ctx context.Context, store blob.Store, full bool, report func(msg.Text)) error {
	type record struct {
		project string
		name    msg.Text
		blobs   []oci.Blob
	}
	var records []record
	titles := make(map[string]string)
	var marks map[string]state.DamagedBlob
	err := a.state.View(func(tx *state.Tx) (err error) {
		if marks, err = tx.DamagedBlobs(); err != nil {
			return err
		}
		projects, err := tx.Projects()
		for _, p := range projects {
			titles[p.ID] = p.Title
		}
		return errors.Join(err, tx.EachArchivedImage(func(i state.ArchivedImage) bool {
			records = append(records, record{i.Project, msg.New("the image %s", state.ShortImage(i.Name)), i.Blobs()})
			return true
		}), tx.EachBundle("", func(b state.Bundle) bool {
			records = append(records, record{b.Project, msg.New("the code %s", human.ID(b.ID)), b.Blobs()})
			return true
		}))
	})
	if err != nil {
		return err
	}
	intact := make(map[oci.Blob]bool)
	var changed []string
	for _, r := range records {
		for _, b := range r.blobs {
			if _, known := intact[b]; !known {
				_, marked := marks[b.Digest]
				if intact[b], err = isIntact(ctx, store, b, full || marked); err != nil {
					return errors.Join(err, a.examine(ctx, store, changed))
				}
				if marked || !intact[b] {
					changed = append(changed, b.Digest)
				}
			}
			if !intact[b] {
				report(msg.New("The object %s of %s in the project %s is missing or damaged.", oci.Key(b.Digest), r.name,
					titles[r.project]))
			}
		}
	}
	return a.examine(ctx, store, changed) // hours may have passed, so it reads them again
}

func isIntact(ctx context.Context, store blob.Store, b oci.Blob, full bool) (bool, error) {
	if !full {
		return oci.Has(ctx, store, b)
	}
	err := oci.Copy(ctx, io.Discard, store, b)
	if errors.Is(err, oci.ErrMismatch) || isLost(err) {
		return false, nil
	}
	return err == nil, err
}

// isLost also covers a blob that the disk cannot read. It is marked but not deleted, because the error may be temporary.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO) }

// Collect deletes the blobs that no image, bundle or upload needs, unless they were written or released after keepSince. Calls
// must not overlap.
func (a *Archive) Collect(ctx context.Context, store blob.Store, keepSince time.Time) error {
	sweep := state.ImageBlobsCondemned{KeepSince: keepSince.UTC(), At: time.Now().UTC()}
	var needed map[string]bool
	var due bool
	err := a.state.View(func(tx *state.Tx) (err error) {
		if needed, err = sweep.NeededBlobs(tx); err == nil {
			due, err = sweep.Due(tx)
		}
		return err
	})
	if err != nil {
		return err
	}
	var garbage []string
	err = store.List(ctx, oci.Prefix, func(info blob.Info) error {
		// After a restore, only the age protects the blobs that later backups refer to.
		if digest, ok := oci.DigestOf(info.Key); ok && !needed[digest] && info.Modified.Before(keepSince) &&
			len(garbage) < maxGarbage {
			garbage = append(garbage, digest)
		}
		return nil
	})
	if err != nil || len(garbage) == 0 && !due {
		return err
	}
	for batch := range slices.Chunk(garbage, deleteBatch) {
		// A deletion that has failed may still arrive, so its blob stays condemned until that expires.
		if err := a.delete(ctx, store, keepSince, batch); err != nil {
			return err
		}
	}
	return a.delete(ctx, store, keepSince, nil)
}

// delete deletes those blobs that are still garbage, and ends the condemnation of the previous ones.
func (a *Archive) delete(ctx context.Context, store blob.Store, keepSince time.Time, digests []string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	condemned, err := a.cfg.Node.Propose(ctx,
		&state.ImageBlobsCondemned{Digests: digests, KeepSince: keepSince.UTC(), At: time.Now().UTC()})
	digests, _ = condemned.([]string)
	for i := 0; i < len(digests) && err == nil; i++ {
		err = store.Delete(ctx, oci.Key(digests[i]))
	}
	return err
}
