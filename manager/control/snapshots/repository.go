package snapshots

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
)

// Prefix is the section of the content store. A repository is at Prefix + "PROJECT/VOLUME/ID/".
const Prefix = "snapshots/"

// The directories of a repository. restic ignores the last one, and hosts cannot reach it.
const (
	dataFiles     = "data"
	indexFiles    = "index"
	keyFiles      = "keys"
	lockFiles     = "locks"
	snapshotFiles = "snapshots"
	receiptFiles  = "kiosc"
)

const (
	configFile     = "config"
	descriptorFile = "volume.json"
	maxReceipt     = 64 << 10
)

// repository is a restic repository in the content store.
type repository struct {
	store    blob.Store
	volume   state.VolumeRef
	id       string
	password string
	// private means that the names of its files are not for administrators.
	private bool
}

// descriptor says whose volume a repository belongs to, for adoption and for people who use plain restic.
type descriptor struct {
	ProjectTitle     string
	Owner, OwnerName string    `json:",omitempty"`
	DeletedAt        time.Time `json:",omitzero"`
	// Replaced lets a cluster that is restored from an earlier backup find the recovery point.
	Replaced state.Replacement `json:",omitzero"`
}

func descriptorOf(r *state.SnapshotRepository) descriptor {
	replaced := r.Replaced
	replaced.At = replaced.At.UTC()
	return descriptor{r.ProjectTitle, r.Owner, r.OwnerName, r.DeletedAt.UTC(), replaced}
}

// fenced keeps a former leader from deleting what the new one relies on.
type fenced struct {
	blob.Store
	verifyLeader func() error
}

func (f fenced) Delete(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if f.verifyLeader() != nil {
		return errNotLeading
	}
	return f.Store.Delete(ctx, key)
}

func (c *Controller) open(r *state.SnapshotRepository) (*repository, error) {
	if !r.Valid() {
		return nil, errors.New("the name of the snapshot repository is not valid")
	}
	store, err := c.cfg.Content.Store()
	if err != nil {
		return nil, err
	}
	password, err := Password(r.ID, c.cfg.Content.Key)
	private := r.Owner != "" || c.store.MayBePersonal(r.Volume)
	return &repository{fenced{store, c.cfg.Node.VerifyLeader}, r.Volume, r.ID, password, private}, err
}

func (r *repository) prefix() string {
	return Prefix + r.volume.Project + "/" + r.volume.Name + "/" + r.id + "/"
}

// key follows the layout of restic's local and S3 backends.
func (r *repository) key(dir, name string) string {
	if dir == dataFiles {
		dir = path.Join(dir, name[:2])
	}
	return r.prefix() + path.Join(dir, name)
}

func (r *repository) has(ctx context.Context, key string) (bool, error) {
	_, err := r.store.Stat(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// list returns the files below a directory, or all if dir is empty.
func (r *repository) list(ctx context.Context, dir string) (files []blob.Info, err error) {
	err = r.store.List(ctx, strings.TrimSuffix(r.prefix()+dir, "/")+"/", func(info blob.Info) error {
		files = append(files, info)
		return nil
	})
	return files, err
}

// ids returns the snapshots that have a file in a directory.
func (r *repository) ids(ctx context.Context, dir string) (map[string]bool, error) {
	files, err := r.list(ctx, dir)
	ids := make(map[string]bool, len(files))
	for _, f := range files {
		if id := strings.TrimSuffix(path.Base(f.Key), ".json"); fileName.MatchString(id) {
			ids[id] = true
		}
	}
	return ids, err
}

// initialize creates the repository unless it exists.
func (r *repository) initialize(ctx context.Context) error {
	if exists, err := r.has(ctx, r.key("", configFile)); err != nil || exists {
		return err
	}
	files, err := r.list(ctx, "")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(files, func(f blob.Info) bool { return strings.HasPrefix(f.Key, r.prefix()+dataFiles) }) {
		return errMissing(r.key("", configFile))
	}
	if err := r.remove(ctx); err != nil { // an interrupted attempt has left a key
		return err
	}
	return r.restic(ctx, fullAccess, "init")
}

// remove deletes all files. The snapshots go first, so that nothing can be adopted after an interruption.
func (r *repository) remove(ctx context.Context) error {
	for _, dir := range []string{snapshotFiles, ""} {
		files, err := r.list(ctx, dir)
		for _, f := range files {
			if err == nil {
				err = r.store.Delete(ctx, f.Key)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *repository) receiptKey(id string) string { return r.key(receiptFiles, id+".json") }

// putReceipt records in the store that Raft has accepted a snapshot.
func (r *repository) putReceipt(ctx context.Context, s state.Snapshot) error {
	s.ExpiredAt = time.Time{}
	return r.putJSON(ctx, r.receiptKey(s.ID), s)
}

func (r *repository) putJSON(ctx context.Context, key string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return r.store.Put(ctx, key, bytes.NewReader(append(text, '\n')), int64(len(text)+1))
}

// getJSON reports false for a file that is missing or damaged.
func (r *repository) getJSON(ctx context.Context, key string, into any) (bool, error) {
	f, err := r.store.Get(ctx, key, 0, -1)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxReceipt))
	return err == nil && json.Unmarshal(text, into) == nil, err
}

// describe brings the descriptor up to date with the record.
func (l *leadership) describe(ctx context.Context, repo *repository) error {
	r, recorded, err := l.recordOf(repo)
	if err != nil || len(recorded) == 0 {
		return err
	}
	var stored descriptor
	key, want := repo.key(receiptFiles, descriptorFile), descriptorOf(&r)
	if _, err := repo.getJSON(ctx, key, &stored); err != nil {
		return err
	}
	if stored.DeletedAt, stored.Replaced.At = stored.DeletedAt.UTC(), stored.Replaced.At.UTC(); stored == want {
		return nil
	}
	return repo.putJSON(ctx, key, want)
}

// describeLoss updates the receipt of the snapshot before a sudden loss, so that it stays protected after an adoption.
func (l *leadership) describeLoss(ctx context.Context, repo *repository, next *state.Snapshot) error {
	_, recorded, err := l.recordOf(repo)
	for _, s := range recorded {
		if s.LossAt.Equal(next.Time) {
			err = errors.Join(err, repo.putReceipt(ctx, s))
		}
	}
	return err
}

// recordOf returns a repository's record, which has no ID if there is none, and its snapshots, including expired ones.
func (l *leadership) recordOf(repo *repository) (r state.SnapshotRepository, list []state.Snapshot, err error) {
	err = l.store.View(func(tx *state.Tx) error {
		if r, _, err = tx.SnapshotRepository(repo.volume, repo.id); err == nil {
			list, err = tx.StoredSnapshots(repo.id)
		}
		return err
	})
	return r, list, err
}
