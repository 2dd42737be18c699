package snapshots

import (
	"context"
	"errors"
	"path"
	"strings"
	"syscall"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// damagedSuffix marks a file that was moved to the directory of the receipts, where restic does not see it.
const damagedSuffix = ".damaged"

// maxTested limits the bytes that are read to find the snapshots that a corrupt pack affects.
const maxTested = 10 << 30

func isDamage(err error) bool { return errors.As(err, new(*repositoryError)) }

func errCorrupt(key string) error {
	return &repositoryError{msg.New("the file %s in the content store is corrupt", key)}
}

// inspect runs a command that only reads. Its errors name files, and administrators see them, so they are replaced for
// a personal volume.
func (r *repository) inspect(ctx context.Context, args ...string) error {
	err := r.restic(ctx, readOnly, args...)
	if r.private && isDamage(err) {
		return &repositoryError{"data of a personal volume is missing or corrupt in the content store"}
	}
	return err
}

// checkKeys returns a *repositoryError only if the repository can certainly not be opened, and not if this manager's
// restic is at fault.
func (r *repository) checkKeys(ctx context.Context) error {
	if exists, err := r.has(ctx, r.key("", configFile)); err != nil {
		return err
	} else if !exists {
		return errMissing(r.key("", configFile))
	}
	err := r.restic(ctx, readOnly, "cat", "config")
	if !isDamage(err) {
		return err
	}
	for _, sign := range []string{"ciphertext verification failed", "wrong password or no key found", "too short"} {
		if strings.Contains(err.Error(), sign) {
			return err
		}
	}
	return msg.Error(msg.OfError(err))
}

// checkPresent returns a *repositoryError if a snapshot that should exist has no file.
func (r *repository) checkPresent(ctx context.Context, recorded []state.Snapshot) error {
	files, err := r.ids(ctx, snapshotFiles)
	if err != nil {
		return err
	}
	for _, s := range recorded {
		if !files[s.ID] && s.ExpiredAt.IsZero() {
			return errMissing(r.key(snapshotFiles, s.ID))
		}
	}
	return nil
}

// lookUp reads the folders of a snapshot, and looks up all of its data in the index, which must be repaired.
func (r *repository) lookUp(ctx context.Context, id string) error {
	return r.inspect(ctx, "stats", "--mode", "raw-data", id)
}

// readAll also reads that data. A dump alone would skip an unreadable folder without an error.
func (r *repository) readAll(ctx context.Context, id string) error {
	if err := r.lookUp(ctx, id); err != nil {
		return err
	}
	return r.inspect(ctx, "dump", id, "/")
}

// unreadable returns the snapshots that are missing, or that fail test, which is optional. If limited is set, it stops
// at maxTested once it has found a possible recovery point.
func (r *repository) unreadable(ctx context.Context, recorded []state.Snapshot, limited bool,
	test func(ctx context.Context, id string) error) (ids []string, err error) {
	files, err := r.ids(ctx, snapshotFiles)
	if err != nil {
		return nil, err
	}
	var tested int64
	var found bool
	for _, s := range recorded {
		if tested += s.Bytes; limited && found && tested > maxTested {
			break
		}
		err = nil
		if files[s.ID] && test != nil {
			err = test(ctx, s.ID)
		}
		switch {
		case !files[s.ID] || isDamage(err):
			ids = append(ids, s.ID)
		case err != nil:
			return nil, err
		case s.Reason != state.SnapshotSafety:
			found = true
		}
	}
	return ids, nil
}

// findCorrupt returns the files whose content does not match their names, and those that the disk cannot read.
func (r *repository) findCorrupt(ctx context.Context) (corrupt, failing []blob.Info, _ error) {
	for _, dir := range []string{snapshotFiles, indexFiles, dataFiles} {
		files, err := r.list(ctx, dir)
		if err != nil {
			return nil, nil, err
		}
		for _, f := range files {
			if !blob.IsHash(path.Base(f.Key)) {
				continue
			}
			switch differs, err := blob.IsCorrupt(ctx, r.store, f.Key); {
			case errors.Is(err, syscall.EIO):
				failing = append(failing, f)
			case err != nil:
				return nil, nil, err
			case differs:
				corrupt = append(corrupt, f)
			}
		}
	}
	return corrupt, failing, nil
}

// setAside moves a corrupt file out of restic's sight, which would otherwise reuse its data.
func (r *repository) setAside(ctx context.Context, f blob.Info) error {
	content, err := r.store.Get(ctx, f.Key, 0, -1)
	if err != nil {
		return err
	}
	defer content.Close()
	dir, _, _ := strings.Cut(strings.TrimPrefix(f.Key, r.prefix()), "/")
	if err := r.store.Put(ctx, r.key(receiptFiles, dir+"-"+path.Base(f.Key)+damagedSuffix), content, f.Size); err != nil {
		return err
	}
	return r.store.Delete(ctx, f.Key)
}

// removeSetAside removes the corrupt files of a repository that is intact again.
func (r *repository) removeSetAside(ctx context.Context) error {
	files, err := r.list(ctx, receiptFiles)
	for _, f := range files {
		if err == nil && strings.HasSuffix(f.Key, damagedSuffix) {
			err = r.store.Delete(ctx, f.Key)
		}
	}
	return err
}
