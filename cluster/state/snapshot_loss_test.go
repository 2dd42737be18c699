package state_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func (f *recovery) takeWith(files, bytes int64) state.Snapshot {
	r := f.must(&state.SnapshotRepositoryCreated{ID: firstRepository, Volume: transferred}).(state.SnapshotRepository)
	source := ask(f.fixture, (*state.Tx).SnapshotSource, &r)
	s := state.Snapshot{ID: fmt.Sprintf("%08x%056x", f.index, 0), Volume: r.Volume, Repository: r.ID, Time: f.tick(),
		Reason: state.SnapshotScheduled, Node: source.Node, Epoch: source.Epoch, Files: files, Bytes: bytes}
	f.must(&state.SnapshotTaken{Snapshot: s})
	return s
}

func TestSuddenLoss_IsMostOfTheFiles(t *testing.T) {
	for name, c := range map[string]struct {
		files, bytes [2]int64
		lost         bool
	}{
		"the only file":          {[2]int64{1, 0}, [2]int64{0, 0}, true},
		"half":                   {[2]int64{100, 50}, [2]int64{100, 1}, false},
		"many small files":       {[2]int64{100, 49}, [2]int64{100, 99}, true},
		"a database's log files": {[2]int64{3, 1}, [2]int64{100, 90}, false},
		"a few large files":      {[2]int64{3, 1}, [2]int64{100, 10}, true},
		"always empty":           {},
	} {
		f := newRecovery(t, state.Level7)
		f.takeWith(c.files[0], c.bytes[0])
		f.takeWith(c.files[1], c.bytes[1])
		require.Equal(t, c.lost, len(f.notified()) == 1, name)
		require.Equal(t, c.lost, !ask(f.fixture, (*state.Tx).SnapshotsOf, transferred)[1].LossAt.IsZero(), name)
	}
}

func TestSuddenLoss_IsNeitherARestoreNorRepeatedForACache(t *testing.T) {
	f := newRecovery(t, state.Level7)
	small := f.takeWith(1, 1)
	f.takeWith(100, 100)
	f.replace(small.ID, "n1", state.TransferDone)
	f.takeWith(1, 1)
	require.Empty(t, f.notified())
	for _, files := range []int64{100, 0, 90, 0} {
		f.takeWith(files, files)
	}
	require.Len(t, f.notified(), 1)
	f.takeWith(500, 500)
	f.takeWith(0, 0)
	require.Len(t, f.notified(), 2, "a larger loss is news")
}

func TestFailover_SaysThatItSkippedADamagedSnapshot(t *testing.T) {
	f := newRecovery(t, state.Level7)
	good, bad := f.take(state.SnapshotScheduled), f.take(state.SnapshotScheduled)
	f.must(&state.VolumesReported{Node: "n1", Missing: []state.VolumeRef{transferred}, At: f.tick()})
	f.must(&state.SnapshotsVerified{Volume: transferred, Repository: bad.Repository, Damage: "lost",
		Unreadable: []string{bad.ID}, At: f.tick()})
	require.Equal(t, good.ID, f.point())
	f.must(&state.VolumeTransferRequested{ID: "t1", Volume: transferred, Kind: state.TransferRestore, To: "n2",
		Cause: state.ForFailover, Snapshot: good.ID, At: f.tick()})
	for _, phase := range []state.TransferPhase{state.TransferCopying, state.TransferSwitching, state.TransferDone} {
		require.Equal(t, true, f.must(&state.VolumeTransferAdvanced{ID: "t1", Phase: phase, At: f.tick()}))
	}
	told := fmt.Sprint(ask(f.fixture, (*state.Tx).NoticesOf, "u1"))
	require.Regexp(t, `The newer snapshot of [^.]+ is damaged. The recovery point is not consistent`, told)
	r := f.repository()
	require.False(t, r.Unprotected(), "the restored snapshot has the current files")
}
