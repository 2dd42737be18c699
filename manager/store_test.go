package manager_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/service/site"
)

// withNotes registers a section that needs notes/kept and collects everything else.
func withNotes(m *manager.Manager) {
	m.ContentStore().Register(contentstore.Section{
		Prefix: "notes/",
		Verify: func(ctx context.Context, s blob.Store, _ bool, report func(msg.Text)) error {
			if _, err := s.Stat(ctx, "notes/kept"); err != nil {
				report("the note is missing")
			}
			return nil
		},
		Collect: func(ctx context.Context, s blob.Store, keep contentstore.Retention) error {
			return s.List(ctx, "notes/", func(note blob.Info) error {
				if note.Key == "notes/kept" || note.Modified.After(keep.Cutoff) {
					return nil
				}
				return s.Delete(ctx, note.Key)
			})
		},
	})
}

func startStore(t *testing.T, change func(*manager.Config)) *node {
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Store.BackupLife = true, contentstore.DefaultBackupLife
	change(&cfg)
	return start(t, cfg, withNotes)
}

func (n *node) storeStatus() (s client.StoreStatus) {
	n.Helper()
	require.NoError(n, n.ask("GET /kioscadmin/api/store", nil, &s))
	return s
}

// awaitStore waits until the store is available or, if a problem is given, has that problem.
func (n *node) awaitStore(problem string) (s client.StoreStatus) {
	n.Helper()
	require.Eventually(n, func() bool {
		if s = n.storeStatus(); problem == "" {
			return s.Available
		}
		return strings.Contains(strings.Join(s.Problems, " "), problem)
	}, soon, 50*time.Millisecond, problem)
	return s
}

func (n *node) content() blob.Store {
	n.Helper()
	n.awaitStore("")
	s, err := n.m.ContentStore().Store()
	require.NoError(n, err)
	return s
}

func putNote(s blob.Store, name string) error {
	return s.Put(context.Background(), "notes/"+name, strings.NewReader(name), -1)
}

func (n *node) requireNote(name string) {
	n.Helper()
	r, err := n.content().Get(n.Context(), "notes/"+name, 0, -1)
	require.NoError(n, err)
	defer r.Close()
	data, err := io.ReadAll(r)
	require.NoError(n, err)
	require.Equal(n, name, string(data))
}

func (n *node) storeJob(kind string, in any) (job client.StoreJob) {
	n.Helper()
	require.NoError(n, n.ask("POST /kioscadmin/api/store/"+kind, in, &job))
	require.Eventually(n, func() bool {
		return n.ask("GET /kioscadmin/api/store/jobs/"+job.ID, nil, &job) == nil && job.Finished != nil
	}, soon, 20*time.Millisecond)
	return job
}

func (n *node) migrate(to string) client.StoreJob {
	n.Helper()
	return n.storeJob("migrate", client.StoreMigrateInput{Destination: to})
}

func (n *node) collect() client.TaskRun {
	n.Helper()
	var task client.TaskStatus
	require.Eventually(n, func() bool {
		return n.ask("POST /kioscadmin/api/tasks/run/store-gc", nil, &task) == nil && task.Last != nil
	}, soon, 50*time.Millisecond)
	return *task.Last
}

func age(t *testing.T, path string) {
	old := time.Now().AddDate(0, 0, -2)
	require.NoError(t, os.Chtimes(path, old, old))
}

// copyStore and loseStore are not disturbed by probes that come and go.
func copyStore(t *testing.T, to, from string) {
	require.NoError(t, os.CopyFS(filepath.Join(to, "notes"), os.DirFS(filepath.Join(from, "notes"))))
	marker, err := os.ReadFile(filepath.Join(from, "kiosc-store.json"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(to, "kiosc-store.json"), marker, 0o600))
}

func loseStore(t *testing.T, dir string) { require.NoError(t, os.Rename(dir, dir+rand.Text())) }

func TestStore_OfASingleManager(t *testing.T) {
	t.Parallel()
	n := startStore(t, func(*manager.Config) {})
	dir, store := filepath.Join(n.cfg.DataDir, "store"), n.content()
	require.Equal(t, dir, n.storeStatus().Location)
	require.Contains(t, n.storeStatus().Problems[0], "Scheduled snapshots are disabled")
	require.Equal(t, []string{"the note is missing"}, n.storeJob("verify", struct{}{}).Problems)
	for _, name := range []string{"kept", "old", "uploading"} {
		require.NoError(t, putNote(store, name))
	}
	require.Empty(t, n.storeJob("verify", struct{}{}).Error)
	age(t, filepath.Join(dir, "notes/old"))

	// An unmounted store neither looks empty nor is written, even before the next check.
	require.NoError(t, os.Rename(dir, dir+".away"))
	require.NoError(t, os.Mkdir(dir, 0o700))
	_, err := store.Stat(t.Context(), "notes/kept")
	require.NotErrorIs(t, err, fs.ErrNotExist)
	require.ErrorContains(t, store.List(t.Context(), "notes/", nil), "is missing")
	require.ErrorContains(t, putNote(store, "lost"), "is missing")
	require.Contains(t, n.collect().Error, "is missing")
	require.NoError(t, os.Remove(dir), "it is still empty")

	// Another site's store is left alone.
	other := startStore(t, func(cfg *manager.Config) { cfg.Store.Location = dir })
	require.NoError(t, putNote(other.content(), "theirs"))
	require.NoError(t, other.end())
	age(t, filepath.Join(dir, "notes/theirs"))
	require.Contains(t, n.collect().Error, "belongs to another site")
	require.ErrorContains(t, store.Delete(t.Context(), "notes/theirs"), "belongs to another site")
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/store/reset", nil, nil), "belongs to another site")
	require.FileExists(t, filepath.Join(dir, "notes/theirs"))
	loseStore(t, dir)

	require.NoError(t, os.Rename(dir+".away", dir))
	require.Contains(t, n.collect().Summary, "freed 3 B")
	require.NoFileExists(t, filepath.Join(dir, "notes/old"))
	n.requireNote("uploading")

	require.ErrorContains(t, n.ask("POST /kioscadmin/api/store/reset", nil, nil), "is not lost")
	loseStore(t, dir)
	require.NoError(t, n.ask("POST /kioscadmin/api/store/reset", nil, new(client.StoreStatus)))
	require.NoError(t, putNote(n.content(), "new"))
}

func TestStore_FollowsABackup(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	n := startStore(t, func(cfg *manager.Config) {
		cfg.Backups = backup.Config{Dir: backups, Passphrase: passphrase, Keep: 1}
	})
	require.NoError(t, putNote(n.content(), "kept"))
	key, err := n.m.ContentStore().Key("test")
	require.NoError(t, err)
	require.NoError(t, n.ask("POST /kioscadmin/api/cluster/rotate", client.RotateInput{Of: "key"}, new(any)))
	n.wait("the rotation ends", func(s site.ClusterStatus) bool { return s.Rotation == nil || s.Rotation.Done })

	var data []byte
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", client.BackupInput{Passphrase: passphrase}, &data))
	require.NoError(t, n.ask("POST /kioscadmin/api/tasks/run/backup", nil, new(any)))
	keep, err := n.m.ContentStore().Retention()
	require.NoError(t, err)
	now := time.Now()
	require.Len(t, keep.Backups, 2)
	require.True(t, keep.InBackup(now.Add(-time.Hour), now))
	require.False(t, keep.InBackup(now.Add(-2*time.Hour), now.Add(-time.Hour)), "deleted before the backup")
	require.False(t, keep.InBackup(now.Add(time.Hour), now.Add(2*time.Hour)), "created after the backup")
	require.NoError(t, n.m.ContentStore().ReleaseBackups(t.Context(), now.Add(time.Hour)))
	keep, err = n.m.ContentStore().Retention()
	require.NoError(t, err)
	require.Len(t, keep.Backups, 1, "the manual backup stays")

	// The backup is older than this migration.
	moved := t.TempDir()
	require.Empty(t, n.migrate(moved).Error)
	require.NoError(t, putNote(n.content(), "newer"))
	age(t, filepath.Join(moved, "notes/newer"))
	require.NoError(t, n.end())

	cfg, file := config(t, "m9"), filepath.Join(t.TempDir(), "backup")
	cfg.Store.Location = moved
	require.NoError(t, os.WriteFile(file, data, 0o600))
	_, err = backup.Restore(t.Context(), backup.RestoreOptions{File: file, DataDir: cfg.DataDir, Passphrase: passphrase,
		Name: cfg.Name, ClusterAddress: cfg.ClusterListen})
	require.NoError(t, err)
	restored := start(t, cfg, withNotes)
	require.Contains(t, restored.collect().Summary, "suspended")
	restored.requireNote("newer")
	require.NoError(t, putNote(restored.content(), "restored"))
	again, err := restored.m.ContentStore().Key("test")
	require.NoError(t, err)
	require.Equal(t, key, again)
}

func TestStore_GrowsToThreeManagers(t *testing.T) {
	t.Parallel()
	clusters <- struct{}{}
	t.Cleanup(func() { <-clusters })
	m1 := startStore(t, func(*manager.Config) {})
	require.NoError(t, putNote(m1.content(), "kept"))
	// m3 has a copy of the store, which has the right marker.
	shared, copied := managertest.Dir(t), filepath.Join(t.TempDir(), "copy")
	copyStore(t, copied, filepath.Join(m1.cfg.DataDir, "store"))
	all := []*node{m1}
	for i, location := range []string{shared, copied} {
		cfg := config(t, fmt.Sprint("m", i+2))
		cfg.Join, cfg.Token = []string{m1.cfg.ClusterListen}, m1.joinToken("manager", false)
		cfg.Store.Location = location
		all = append(all, start(t, cfg, withNotes))
	}
	m1.wait("all three vote", func(s site.ClusterStatus) bool { return voters(s) == 3 })
	for _, n := range all {
		status := n.awaitStore("do not share a content store")
		require.Contains(t, status.Problems[0], "Volumes and images are not protected")
		require.False(t, status.Available)
	}
	for destination, want := range map[string]string{
		"relative":                             "absolute path",
		filepath.Join(m1.cfg.DataDir, "raft"):  "must not overlap",
		filepath.Join(m1.cfg.DataDir, "store"): "already at",
		copied:                                 "already contains a content store",
		filepath.Join(shared, "not/mounted"):   "does not exist",
		"s3://bucket":                          "no credentials",
	} {
		in := client.StoreMigrateInput{Destination: destination}
		require.ErrorContains(t, m1.ask("POST /kioscadmin/api/store/migrate", in, nil), want)
	}
	loseStore(t, copied)

	// m2 does not have the content, so it passes the job on. The default destination is its KIOSC_STORE.
	job := all[1].migrate("")
	require.Empty(t, job.Error)
	require.Equal(t, "m1", job.Manager)
	for _, n := range all {
		n.requireNote("kept")
		require.Equal(t, shared, n.storeStatus().Location)
	}
	all[2].awaitStore("KIOSC_STORE does not match the content store")

	// A minority with a copy does not stop the others.
	copyStore(t, copied, shared)
	require.False(t, all[2].awaitStore("do not share a content store").Available)
	require.True(t, m1.awaitStore("Some managers do not share the content store: m3").Available)
	require.NoError(t, all[2].end())
	require.NoError(t, putNote(m1.content(), "without m3"))
	all[1].requireNote("without m3")
}

func TestStore_MigrationResumesAndLosesNoWrite(t *testing.T) {
	t.Parallel()
	n := startStore(t, func(*manager.Config) {})
	old, to := n.content(), t.TempDir()
	for _, name := range []string{"a", "b", "deleted", "z"} {
		require.NoError(t, putNote(old, name))
	}
	obstacle := filepath.Join(to, "notes/z")
	require.NoError(t, os.MkdirAll(obstacle, 0o700))
	require.NotEmpty(t, n.migrate(to).Error)
	require.NoError(t, os.Remove(obstacle))
	for name, content := range map[string]string{"a": "a", "b": "?", "deleted": "deleted"} {
		require.NoError(t, os.WriteFile(filepath.Join(to, "notes", name), []byte(content), 0o600))
	}
	require.NoError(t, old.Delete(t.Context(), "notes/deleted"), "the old store is still current")
	job := n.migrate(to)
	require.Empty(t, job.Error)
	require.EqualValues(t, 2, job.Copied, "the damaged and the missing object")
	n.requireNote("b")
	require.NoFileExists(t, filepath.Join(to, "notes/deleted"))
	require.Error(t, putNote(old, "late"))

	// Back to the first location, under load.
	store := n.content()
	var written []string
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := 0; putNote(store, fmt.Sprint(i)) == nil; i++ {
			written = append(written, fmt.Sprint(i))
		}
	})
	home := filepath.Join(n.cfg.DataDir, "store")
	require.Empty(t, n.migrate(home).Error)
	writing.Wait()
	require.NotEmpty(t, written)
	require.Equal(t, home, n.storeStatus().Location)
	for _, name := range written {
		require.FileExists(t, filepath.Join(home, "notes", name))
	}
}
