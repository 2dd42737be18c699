package snapshots_test

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/managertest"
)

func (f *fixture) notices(kind state.NoticeKind) []state.Notice {
	return slices.DeleteFunc(query(f, (*state.Tx).NoticesOf, f.Users["owner"]),
		func(n state.Notice) bool { return n.Kind != kind })
}

func (f *fixture) damaged(v state.VolumeRef) (ids []string) {
	for _, s := range query(f, (*state.Tx).SnapshotsOf, v) {
		if s.Damaged() {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (f *fixture) verify(full bool) (problems []string) {
	f.T.Helper()
	require.NoError(f.T, f.Verify(f.T.Context(), nil, full, func(p msg.Text) { problems = append(problems, p.String()) }))
	return problems
}

// realVolume is a volume whose host runs restic on a directory.
type realVolume struct {
	*fixture
	ref            state.VolumeRef
	source, target string
}

func newRealVolume(t *testing.T) *realVolume {
	v := &realVolume{fixture: newFixture(t), source: t.TempDir(), target: t.TempDir()}
	_, v.ref = v.app("data")
	v.behave(func(ctx context.Context, url string, job transfer.Job) (err error) {
		switch job := job.(type) {
		case transfer.TakeSnapshot:
			parent := "--force"
			if job.Parent != "" {
				parent = "--parent=" + job.Parent
			}
			_, err = restic(ctx, "rest:"+url, job.Password, "backup", parent, v.source)
		case transfer.RestoreSnapshot:
			_, err = restic(ctx, "rest:"+url, job.Password, "restore", "--target", v.target, job.Snapshot)
		}
		return err
	})
	return v
}

// add takes a snapshot with another file, and returns the pack that has its content.
func (v *realVolume) add(name string) (s state.Snapshot, pack string) {
	content := make([]byte, 100<<10)
	rand.Read(content)
	require.NoError(v.T, os.WriteFile(filepath.Join(v.source, name), content, 0o600))
	before := files(v.dir + "/store")
	s = v.take(v.ref)
	for path, stored := range files(v.dirOf(v.ref, s.Repository)) {
		if before[path] == "" && len(stored) > len(content) {
			return s, path
		}
	}
	v.T.Fatal("the snapshot has no new pack")
	return s, ""
}

func (v *realVolume) restore(s state.Snapshot) error {
	return v.Restore(v.T.Context(), s, managertest.Host, transfer.Volume{Staging: "s"}, nil)
}

func corrupt(t *testing.T, pack string) {
	content := []byte(files(pack)[pack])
	content[100] ^= 1
	require.NoError(t, os.Remove(pack))
	require.NoError(t, os.WriteFile(pack, content, 0o600))
}

// requireRepair lets the host return, and checks that the new recovery point has the current files.
func (v *realVolume) requireRepair(reason state.SnapshotReason) {
	v.unreachable.Store(false)
	v.Do(&state.SnapshotsMaintained{Volume: v.ref, Repository: v.record(v.ref).ID}) // wakes the scheduler
	v.wait("the files are stored again", func() bool { return v.record(v.ref).RecoveryPoint.Reason == reason })
	v.wait("the repair is verified", func() bool { return v.record(v.ref).Repair == "" })
	r := v.record(v.ref)
	require.False(v.T, r.Unprotected())
	require.NoError(v.T, v.restore(r.RecoveryPoint))
	for path, content := range files(v.source) {
		require.True(v.T, content == files(v.target)[v.target+path], path)
	}
}

func TestDamage_OfALostPackIsMarkedAndRepaired(t *testing.T) {
	v := newRealVolume(t)
	first, _ := v.add("one")
	second, pack := v.add("two")
	v.unreachable.Store(true)
	require.NoError(t, os.Remove(pack))

	require.Contains(t, v.verify(false)[0], "The snapshots of the volume Mice / data are damaged")
	r := v.record(v.ref)
	require.Equal(t, []string{second.ID}, v.damaged(v.ref))
	require.Equal(t, first.ID, r.RecoveryPoint.ID)
	require.True(t, r.Unprotected())
	require.Contains(t, v.notices(state.NoticeSnapshotsDamaged)[0].Reason, "The newest readable recovery point is from")
	concerns, err := v.Concerns()
	require.NoError(t, err)
	require.Contains(t, concerns[0].Text.String(), "damaged snapshots")

	v.requireRepair(state.SnapshotRepair)
	require.Empty(t, v.damaged(v.ref), "the host still had the lost data")
	require.Empty(t, v.record(v.ref).Damage)
	require.Len(t, v.notices(state.NoticeSnapshotsDamaged), 1)
}

func TestDamage_OfACorruptPackIsFoundByARestore(t *testing.T) {
	v := newRealVolume(t)
	first, _ := v.add("one")
	second, pack := v.add("two")
	v.unreachable.Store(true)
	corrupt(t, pack)

	require.ErrorContains(t, v.restore(second), "is corrupt")
	require.Equal(t, first.ID, v.record(v.ref).RecoveryPoint.ID, "the next attempt of a failover uses it")
	require.FileExists(t, pack, "its intact data may be the only copy")

	require.NoError(t, os.Remove(filepath.Join(v.source, "two")))
	v.requireRepair(state.SnapshotRepair)
	require.Equal(t, []string{second.ID}, v.damaged(v.ref), "its data is gone")
	require.FileExists(t, filepath.Join(v.dirOf(v.ref, first.Repository), "kiosc", "data-"+filepath.Base(pack)+".damaged"))
}

func TestDamage_OfAVanishedSnapshotIsReportedUntilItReturns(t *testing.T) {
	v := newRealVolume(t)
	s, _ := v.add("one")
	v.unreachable.Store(true)
	dir, away := v.dirOf(v.ref, s.Repository), filepath.Join(v.dir, "away")
	require.NoError(t, os.Rename(dir, away))

	gone, err := v.Vanished(t.Context())
	require.NoError(t, err)
	require.Len(t, gone, 1)
	v.collect()
	require.Equal(t, []string{s.ID}, v.damaged(v.ref))
	require.Empty(t, v.record(v.ref).RecoveryPoint.ID)
	require.Contains(t, v.notices(state.NoticeSnapshotsDamaged)[0].Reason, "no readable recovery point")
	require.Len(t, v.verify(false), 1, "garbage collection does not hide it")

	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Rename(away, dir))
	require.Empty(t, v.verify(false))
	r := v.record(v.ref)
	require.Equal(t, s.ID, r.RecoveryPoint.ID)
	require.False(t, r.Unprotected())
}

func TestDamage_OfAVanishedRecoveryPointIsFoundBySampling(t *testing.T) {
	v := newRealVolume(t)
	s, _ := v.add("one")
	v.unreachable.Store(true)
	require.NoError(t, os.Remove(filepath.Join(v.dirOf(v.ref, s.Repository), "snapshots", s.ID)))
	require.NoError(t, v.Sample(v.record(v.ref)))
	require.Equal(t, []string{s.ID}, v.damaged(v.ref))
	require.NotEmpty(t, v.notices(state.NoticeSnapshotsDamaged))
}

func TestDamage_OfTheKeyStartsANewRepository(t *testing.T) {
	v := newRealVolume(t)
	s, _ := v.add("one")
	v.unreachable.Store(true)
	require.NoError(t, os.RemoveAll(filepath.Join(v.dirOf(v.ref, s.Repository), "keys")))
	require.Len(t, v.verify(false), 1)
	require.Equal(t, s.Repository, v.record(v.ref).ID, "a lost volume without a repository would start empty")
	v.requireRepair(state.SnapshotRestored)
	require.NotEqual(t, s.Repository, v.record(v.ref).ID)
	require.True(t, query(v.fixture, (*state.Tx).SnapshotsIn, s.Repository)[0].Damaged())
}

func TestDamage_MarksOlderSnapshotsWhileTheRepairIsDeferred(t *testing.T) {
	v := newRealVolume(t)
	first, pack := v.add("one")
	require.NoError(t, os.Remove(filepath.Join(v.source, "one")))
	v.add("two")
	v.unreachable.Store(true)
	corrupt(t, pack)
	require.NoError(t, v.Corrupt(t.Context(), nil, strings.TrimPrefix(pack, v.dir+"/store/")))
	require.Equal(t, []string{first.ID}, v.damaged(v.ref))
	r := v.record(v.ref)
	require.False(t, r.Unprotected(), "the recovery point was read")
}

// "restic dump" skips a folder that it cannot read, and succeeds.
func TestDamage_OfAFolderIsMarkedAndFailsItsDownload(t *testing.T) {
	v := newRealVolume(t)
	require.NoError(t, os.MkdirAll(filepath.Join(v.source, "a/b/c"), 0o700))
	s, content := v.add("a/b/c/one")
	folder := transfer.FileQuery{Path: []byte(".." + v.source)}
	require.NoError(t, v.ReadFiles(t.Context(), s, folder, true, io.Discard))
	v.unreachable.Store(true)
	for pack := range files(v.dirOf(v.ref, s.Repository) + "/data") {
		if pack != content {
			corrupt(t, pack) // it begins with the innermost folder
		}
	}
	assert.Error(t, v.ReadFiles(t.Context(), s, folder, true, io.Discard))
	require.Len(t, v.verify(true), 1)
	require.Equal(t, []string{s.ID}, v.damaged(v.ref))
}

func TestDamage_NamesNoFileOfAPersonalVolume(t *testing.T) {
	v := newRealVolume(t)
	v.ref = v.Volume("home-" + v.Users["guest"])
	_, pack := v.add("diagnosis")
	v.unreachable.Store(true)
	require.NoError(t, os.Remove(pack))
	require.Contains(t, v.verify(false)[0], "personal volume")
	require.Contains(t, v.record(v.ref).Damage.String(), "personal volume")
}

func TestDamage_IsRepairedBeforeTheNextSnapshot(t *testing.T) {
	v := newRealVolume(t)
	s, pack := v.add("one")
	require.NoError(t, os.Remove(pack))
	v.resign() // as if a verification had been interrupted
	v.Do(&state.SnapshotsVerified{Volume: v.ref, Repository: s.Repository, Damage: "lost", Partial: true, At: s.Time})
	v.lead()
	require.NoError(t, v.restore(v.take(v.ref)))
}
