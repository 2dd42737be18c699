package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func (f *recovery) deletions() (held, ordered []state.VolumeDeletion) {
	f.view(func(tx *state.Tx) (err error) {
		if held, err = tx.HeldVolumeDeletions(); err == nil {
			ordered, err = tx.VolumeDeletions()
		}
		return err
	})
	return held, ordered
}

// notified returns the kinds of the notifications of the project's owner.
func (f *recovery) notified() (kinds []state.NoticeKind) {
	for _, n := range ask(f.fixture, (*state.Tx).NoticesOf, "u1") {
		kinds = append(kinds, n.Kind)
	}
	return kinds
}

var volumeDeletions = map[string]func(*recovery){
	"container": func(f *recovery) { f.completeAction(state.Delete, state.Deleted) },
	"volume":    func(f *recovery) { f.must(&state.VolumeDeleted{Volume: transferred, At: t0}) },
	"project": func(f *recovery) {
		f.must(&state.ProjectDeleted{ID: "p1", At: t0})
		f.gone("c1")
	},
}

func TestFinalSnapshot_PrecedesEveryDeletion(t *testing.T) {
	for name, remove := range volumeDeletions {
		t.Run(name, func(t *testing.T) {
			f := newRecovery(t, state.Level7)
			require.Empty(t, f.own("c1"), "the order to delete the container must spare the volume")
			remove(f)
			held, ordered := f.deletions()
			require.Len(t, held, 1)
			require.Empty(t, ordered)

			for range 2 {
				f.must(&state.SnapshotFailed{Volume: transferred, Repository: held[0].Repository, At: f.tick()})
			}
			require.Equal(t, []state.NoticeKind{state.NoticeVolumeKept}, f.notified())
			f.reportVolumes("n1", "data")
			f.refused(fault.Conflict, &state.VolumeGivenUp{Project: "p1", Name: "data", Node: "n1", At: t0})
			require.ErrorContains(t, f.apply(&state.NodeRemoved{Node: "n1", At: t0}).Err, "no final snapshot")
			deleted := ask(f.fixture, (*state.Tx).DeletedVolumes, "p1")
			require.Len(t, deleted, 1)
			require.Equal(t, "Mice / data", deleted[0].Label())
			require.Empty(t, deleted[0].RecoveryPoint.ID)

			final := f.takeInto(deleted[0], state.SnapshotFinal)
			require.Equal(t, final.ID, ask(f.fixture, (*state.Tx).DeletedVolumes, "p1")[0].RecoveryPoint.ID)
		})
	}
}

func TestFinalSnapshot_IsSkippedAtLevel6AndIfTheSiteHasNone(t *testing.T) {
	for name, remove := range volumeDeletions {
		for _, level := range []state.FeatureLevel{6, state.Level7} {
			f := newRecovery(t, level)
			if level == state.Level7 {
				f.must(&state.FinalSnapshotsSet{Off: true})
			}
			require.Equal(t, []string{"data"}, f.own("c1"))
			f.view(func(tx *state.Tx) error {
				fate, err := tx.Volumes().ProjectFate("p1")
				require.Equal(t, state.VolumeFate{Deleted: []string{"data"}}, fate)
				return err
			})
			remove(f)
			held, ordered := f.deletions()
			require.Empty(t, held, name)
			require.Len(t, ordered, 1, name)
			require.Empty(t, ask(f.fixture, (*state.Tx).RepositoriesOf, transferred), name)
		}
	}
}

func TestFinalSnapshot_EndsWithTheFiles(t *testing.T) {
	for name, lose := range map[string]func(*recovery){
		"the host lacks them": func(f *recovery) { f.reportVolumes("n1") },
		"the host is removed": func(f *recovery) { f.must(&state.NodeRemoved{Node: "n1", Force: true, At: t0}) },
	} {
		f := newRecovery(t, state.Level7)
		volumeDeletions["project"](f)
		lose(f)
		held, ordered := f.deletions()
		require.Empty(t, append(held, ordered...), name)
		require.Equal(t, []state.NoticeKind{state.NoticeVolumeUnsaved}, f.notified(), name)
		require.Empty(t, ask(f.fixture, (*state.Tx).DeletedVolumes, "p1"), name)
	}
}

func TestFinalSnapshot_IsNotTakenForAnErasure(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.must(&state.VolumeDeleted{Volume: transferred, Erase: true, At: t0})
	held, ordered := f.deletions()
	require.Empty(t, held)
	require.Len(t, ordered, 1)
}

func TestFinalSnapshot_KeptFilesStayStaleAfterARestoreOfTheCluster(t *testing.T) {
	f := newRecovery(t, state.Level7)
	volumeDeletions["volume"](f)
	f.replace("", "n2", state.TransferDone)
	current := f.take(state.SnapshotRestored)
	f.must(&state.VolumeRecordsRestored{})
	f.reportVolumes("n1", "data")
	f.reportVolumes("n2")
	v := ask(f.fixture, (*state.Tx).Volume, transferred)
	require.True(t, v.Lost, "the deleted files must not take over")
	require.Equal(t, []string{"n1"}, v.Stale)
	require.Equal(t, current.ID, f.point())
}

// deleteAfterFirstStart deletes a container whose volume no report has confirmed.
func (f *recovery) deleteAfterFirstStart() {
	f.must(&state.ContainerCreated{Container: withVolumes("c2", "new", "/data")})
	f.must(&state.ActionRequested{Container: "c2", Action: state.Start, Time: t0})
	f.must(&state.ContainerPlaced{Container: "c2", Generation: 1, Node: "n1"})
	f.must(&state.ActionRequested{Container: "c2", Action: state.Delete, Time: t0})
	f.gone("c2")
}

func TestFinalSnapshot_OfAnUnconfirmedVolume(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.deleteAfterFirstStart()
	f.reportVolumes("n1", "data", "new")
	held, ordered := f.deletions()
	require.Len(t, held, 1)
	require.Empty(t, ordered)
	f.reportVolumes("n1", "data")
	require.Equal(t, []state.NoticeKind{state.NoticeVolumeUnsaved}, f.notified(), "the host had confirmed it")

	f = newRecovery(t, state.Level7)
	f.deleteAfterFirstStart()
	f.reportVolumes("n1", "data")
	held, _ = f.deletions()
	require.Empty(t, held, "it was never created")
	require.Empty(t, f.notified())
	require.Empty(t, ask(f.fixture, (*state.Tx).DeletedVolumes, "p1"))
}

func TestFinalSnapshot_IsNotTakenOfAPredecessorsFiles(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.reportVolumes("n1", "data", "new")
	f.must(&state.VolumeDeleted{Volume: state.VolumeRef{Project: "p1", Name: "new"}, Erase: true, At: t0})
	f.deleteAfterFirstStart()
	held, ordered := f.deletions()
	require.Empty(t, held)
	require.Len(t, ordered, 1)
}

func TestFinalSnapshot_OnAHostThatCannotTakeAny(t *testing.T) {
	for name, remove := range volumeDeletions {
		for _, hasSnapshot := range []bool{false, true} {
			f := newRecovery(t, state.Level7)
			if hasSnapshot {
				f.take(state.SnapshotManual)
			}
			f.must(&state.HostSnapshotsSet{Node: "n1", Off: true})
			f.view(func(tx *state.Tx) error {
				fate, err := tx.Volumes().ProjectFate("p1")
				require.Equal(t, []string{"data"}, fate.Deleted)
				require.Equal(t, hasSnapshot, len(fate.Saved) == 1, name)
				return err
			})
			remove(f)
			held, ordered := f.deletions()
			require.Equal(t, hasSnapshot, len(held) == 1, name)
			require.Equal(t, !hasSnapshot, len(ordered) == 1, name)
		}
	}
}
