package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const firstRepository = "99999999-2222-4333-8444-555555555555"

// recovery has the stopped container c1 with the volume data on n1, and a clock that advances with each step.
type recovery struct {
	*fixture
	now time.Time
}

func newRecovery(t *testing.T, level state.FeatureLevel) *recovery {
	f := &recovery{fixture: newFixture(t), now: t0}
	f.must(&state.FeatureLevelReached{Level: level})
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n2", Name: "host2", Role: state.AgentNode}})
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.start("c1", "d1")
	f.completeAction(state.Stop, state.Exited)
	return f
}

func (f *recovery) tick() time.Time {
	f.now = f.now.Add(time.Minute)
	return f.now
}

// ask runs a query of the state.
func ask[A, R any](f *fixture, query func(*state.Tx, A) (R, error), argument A) (result R) {
	f.Helper()
	f.view(func(tx *state.Tx) (err error) {
		result, err = query(tx, argument)
		return err
	})
	return result
}

func (f *recovery) repository() state.SnapshotRepository {
	return ask(f.fixture, (*state.Tx).CurrentRepository, transferred)
}

func (f *recovery) point() string { return f.repository().RecoveryPoint.ID }

func (f *recovery) take(reason state.SnapshotReason) state.Snapshot {
	f.Helper()
	id := fmt.Sprintf("%08d%s", f.index, firstRepository[8:])
	return f.takeInto(f.must(&state.SnapshotRepositoryCreated{ID: id, Volume: transferred}).(state.SnapshotRepository),
		reason)
}

func (f *recovery) takeInto(r state.SnapshotRepository, reason state.SnapshotReason) state.Snapshot {
	f.Helper()
	source := ask(f.fixture, (*state.Tx).SnapshotSource, &r)
	s := state.Snapshot{ID: fmt.Sprintf("%08x%056x", f.index, 0), Volume: r.Volume, Repository: r.ID, Time: f.tick(),
		Reason: reason, Node: source.Node, Epoch: source.Epoch}
	f.must(&state.SnapshotTaken{Snapshot: s, Stops: r.Stops})
	return s
}

// replace runs a restore, or an import if snapshot is empty, up to a phase. In place, it takes the safety snapshot.
func (f *recovery) replace(snapshot, to string, until state.TransferPhase) (id string) {
	f.Helper()
	request := &state.VolumeTransferRequested{ID: fmt.Sprint("t", f.index), Volume: transferred,
		Kind: state.TransferRestore, To: to, Snapshot: snapshot, At: f.tick()}
	if snapshot == "" {
		request.Kind = state.TransferImport
	}
	t := f.must(request).(state.VolumeTransfer)
	for _, phase := range []state.TransferPhase{state.TransferCopying, state.TransferSwitching,
		state.TransferReplacing, state.TransferDone} {
		if phase == state.TransferReplacing && !t.InPlace() {
			continue
		}
		require.Equal(f, true, f.must(&state.VolumeTransferAdvanced{ID: t.ID, Phase: phase, At: f.tick()}))
		if phase == state.TransferSwitching && t.InPlace() {
			f.take(state.SnapshotSafety)
		}
		if phase == until {
			break
		}
	}
	return t.ID
}

func (f *recovery) remove(s state.Snapshot) {
	f.must(&state.SnapshotsMaintained{Volume: s.Volume, Repository: s.Repository, Removed: []string{s.ID}})
}

func TestRecoveryPoint_IsTheRestoredSnapshot(t *testing.T) {
	f := newRecovery(t, state.Level7)
	good := f.take(state.SnapshotManual)
	f.take(state.SnapshotScheduled) // of the files that the restore discards
	f.replace(good.ID, "n1", state.TransferDone)
	require.Equal(t, good.ID, f.point())
	require.Len(t, ask(f.fixture, (*state.Tx).SnapshotsOf, transferred), 3)

	later := f.take(state.SnapshotScheduled)
	require.Equal(t, later.ID, f.point())
	f.remove(later)
	require.Equal(t, good.ID, f.point(), "the snapshots in between hold discarded files")
	f.remove(good)
	require.Empty(t, f.point())
}

func TestRecoveryPoint_OfAnInterruptedRestore(t *testing.T) {
	for phase, restored := range map[state.TransferPhase]bool{state.TransferSwitching: false,
		state.TransferReplacing: true} {
		f := newRecovery(t, state.Level7)
		good, current := f.take(state.SnapshotManual), f.take(state.SnapshotScheduled)
		f.must(&state.VolumeTransferFailed{ID: f.replace(good.ID, "n1", phase), At: f.tick()})
		require.Equal(t, map[bool]string{true: good.ID, false: current.ID}[restored], f.point(), phase)
	}
}

func TestRecoveryPoint_AfterAnImport(t *testing.T) {
	f := newRecovery(t, state.Level7)
	before := f.take(state.SnapshotManual)
	f.replace("", "n1", state.TransferDone)
	f.must(&state.SnapshotsMaintained{Volume: transferred, Repository: before.Repository})
	require.Empty(t, f.point())
	require.True(t, ask(f.fixture, (*state.Tx).Volume, transferred).AwaitsSnapshot)

	require.Equal(t, f.take(state.SnapshotRestored).ID, f.point())
	require.False(t, ask(f.fixture, (*state.Tx).Volume, transferred).AwaitsSnapshot)
}

func TestRecoveryPoint_OfARecoveredVolume(t *testing.T) {
	f := newRecovery(t, state.Level7)
	old := f.take(state.SnapshotManual)
	f.must(&state.VolumeDeleted{Volume: transferred, At: f.tick()})
	f.replace(old.ID, "n2", state.TransferDone)
	require.Equal(t, old.ID, f.point())
	require.NotEqual(t, old.Repository, f.repository().ID)
	lender := &state.SnapshotRepository{ID: old.Repository, Volume: transferred}
	require.Equal(t, []string{old.ID}, ask(f.fixture, (*state.Tx).BorrowedSnapshots, lender))
	f.remove(old)
	require.Empty(t, f.point())
}

func TestRecoveryPoint_IsNeverAnEmptyReplacement(t *testing.T) {
	f := newRecovery(t, state.Level7)
	good := f.take(state.SnapshotManual)
	f.must(&state.VolumesReported{Node: "n1", Recreated: []state.VolumeRef{transferred}, At: f.tick()})
	restore := ask(f.fixture, (*state.Tx).TransferOf, transferred)
	require.True(t, restore.Active())
	require.Equal(t, good.ID, restore.Snapshot)

	f.must(&state.VolumeTransferFailed{ID: restore.ID, At: f.tick()})
	f.take(state.SnapshotScheduled)
	require.Equal(t, good.ID, f.point())
	require.Equal(t, f.take(state.SnapshotManual).ID, f.point(), "the owner accepts the new files")
	require.Equal(t, f.take(state.SnapshotScheduled).ID, f.point())
}

func TestRecoveryPoint_AtLevel6IsTheLatestSnapshot(t *testing.T) {
	f := newRecovery(t, 6)
	good := f.take(state.SnapshotManual)
	f.replace(good.ID, "n1", state.TransferDone)
	require.Equal(t, ask(f.fixture, (*state.Tx).SnapshotsOf, transferred)[0].ID, f.point())
	f.must(&state.VolumesReported{Node: "n1", Recreated: []state.VolumeRef{transferred}, At: f.tick()})
	require.Empty(t, ask(f.fixture, (*state.Tx).TransferOf, transferred).Cause)
	require.Equal(t, f.take(state.SnapshotScheduled).ID, f.point())
	require.Zero(t, f.repository().Replaced)
	require.Equal(t, state.Level7, state.LevelOf(&state.SnapshotTaken{Snapshot: state.Snapshot{Reason: "safety"}}))
}

func TestAdoption_KeepsTheVolumesOfUnknownUsersPrivate(t *testing.T) {
	const stranger = "11111111-2222-4333-8444-555555555555"
	ref := state.VolumeRef{Project: "p1", Name: "work-" + stranger}
	fromStore := func(r state.SnapshotRepository) func(*recovery) {
		r.ID, r.Volume = firstRepository, ref
		return func(f *recovery) {
			f.must(&state.SnapshotsAdopted{Repository: r,
				Snapshots: []state.Snapshot{{ID: fmt.Sprintf("%064x", 1), Node: "n1", Epoch: 1, Time: t0}}})
		}
	}
	deleted := state.SnapshotRepository{Owner: stranger, DeletedAt: t0}
	fromHost := func(f *recovery) { f.reportVolumes("n1", "data", ref.Name) }
	names := func(after time.Duration) func(*recovery) {
		return func(f *recovery) {
			c := withVolumes("c2", ref.Name, "/work")
			c.ModifiedAt = t0.Add(after)
			f.must(&state.ContainerCreated{Container: c})
			fromHost(f)
		}
	}
	for name, c := range map[string]struct {
		level state.FeatureLevel
		adopt func(*recovery)
		owner string
	}{
		"from a host":                   {7, fromHost, stranger},
		"from a host, at level 6":       {6, fromHost, ""},
		"named by a member afterwards":  {7, names(time.Hour), stranger},
		"named by a container before":   {7, names(-time.Hour), ""},
		"from the store, undescribed":   {7, fromStore(state.SnapshotRepository{}), stranger},
		"deleted and undescribed":       {7, fromStore(state.SnapshotRepository{DeletedAt: t0}), stranger},
		"deleted":                       {7, fromStore(deleted), stranger},
		"described as a project volume": {7, fromStore(state.SnapshotRepository{ProjectTitle: "Mice"}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newRecovery(t, c.level)
			f.must(&state.VolumeRecordsRestored{})
			f.must(&state.ContentStoreRestored{At: t0})
			c.adopt(f)
			f.view(func(tx *state.Tx) error {
				refusal := tx.Volumes().CheckMounts("p1", withVolumes("c3", ref.Name, "/work").Volumes, "")
				require.Equal(t, c.owner != "", refusal != nil, "%v", refusal)
				v, err := tx.Volumes().Describe(ref)
				require.Equal(t, c.owner, v.Owner.ID)
				return err
			})
		})
	}
}

func TestImport_CannotClaimAnUnreportedVolume(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.must(&state.VolumeRecordsRestored{})
	f.reportVolumes("n2")
	claim := &state.VolumeTransferRequested{ID: "t1", Kind: state.TransferImport, To: "n2", At: t0,
		Volume: state.VolumeRef{Project: "p1", Name: "work-" + volumeUser}}
	f.refused(fault.Conflict, claim)
	f.reportVolumes("n1", "data")
	f.must(claim)
}

// loseAtStart returns the recovery point of a volume that a pending start has not found.
func (f *recovery) loseAtStart() state.Snapshot {
	good := f.take(state.SnapshotManual)
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, Time: t0})
	f.must(&state.VolumesReported{Node: "n1", Missing: []state.VolumeRef{transferred}, At: f.tick()})
	return good
}

func TestRecoveryPoint_FollowsAVolumeThatReturns(t *testing.T) {
	for _, phase := range []state.TransferPhase{"", state.TransferQueued, state.TransferCopying} {
		t.Run(string(phase), func(t *testing.T) {
			f := newRecovery(t, state.Level7)
			good := f.loseAtStart()
			if phase != "" {
				f.must(&state.VolumeTransferRequested{ID: "t1", Volume: transferred, Kind: state.TransferRestore,
					Cause: state.ForFailover, Snapshot: good.ID, At: f.tick()})
			}
			if phase == state.TransferCopying {
				f.must(&state.VolumeTransferAdvanced{ID: "t1", Phase: phase, To: "n1", At: f.tick()})
			}
			f.reportVolumes("n1", "data")
			require.Contains(t, f.notified(), state.NoticeVolumeFound)
			require.NotContains(t, f.notified(), state.NoticeVolumeReplaced)
			restore := ask(f.fixture, (*state.Tx).TransferOf, transferred)
			require.False(t, restore.Active())
			_, ordered := f.deletions()
			require.Empty(t, ordered)
			require.Equal(t, f.take(state.SnapshotScheduled).ID, f.point())
		})
	}
}

func TestRecoveryPoint_IgnoresAVolumeThatARunningStartCreates(t *testing.T) {
	for name, create := range map[string]func(*recovery){
		"an older agent": func(f *recovery) {
			f.reportVolumes("n1", "data") // the inventory overtakes the report
			f.must(&state.VolumesReported{Node: "n1", Recreated: []state.VolumeRef{transferred}, At: f.tick()})
		},
		"Docker": func(f *recovery) {
			c, _ := f.container("c1")
			f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: c.Primary.Status.Generation,
				Seq: c.Primary.ReportSeq + 1, Done: true, State: state.Running, DockerID: "d2", Time: t0})
		},
	} {
		f := newRecovery(t, state.Level7)
		good := f.loseAtStart()
		create(f)
		f.take(state.SnapshotScheduled)
		require.Equal(t, good.ID, f.point(), name)
	}
}

func TestRecoveryPoint_ManualSnapshotStopsTheAutomaticRestore(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.take(state.SnapshotManual)
	f.must(&state.VolumesReported{Node: "n1", Recreated: []state.VolumeRef{transferred}, At: f.tick()})
	id := ask(f.fixture, (*state.Tx).TransferOf, transferred).ID
	f.must(&state.VolumeTransferAdvanced{ID: id, Phase: state.TransferCopying, At: f.tick()})
	f.must(&state.VolumeTransferAdvanced{ID: id, Phase: state.TransferSwitching, At: f.tick()})
	kept := f.take(state.SnapshotManual)
	f.refused(fault.Conflict, &state.VolumeTransferAdvanced{ID: id, Phase: state.TransferReplacing, At: f.tick()})
	require.Equal(t, kept.ID, f.point())
}

func TestRecoveryPoint_ReplacesAnEmptyVolume(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.take(state.SnapshotManual)
	f.must(&state.VolumesReported{Node: "n1", Recreated: []state.VolumeRef{transferred}, At: f.tick()})
	id := ask(f.fixture, (*state.Tx).TransferOf, transferred).ID
	for _, phase := range []state.TransferPhase{state.TransferCopying, state.TransferSwitching,
		state.TransferReplacing, state.TransferDone} {
		require.Equal(t, true, f.must(&state.VolumeTransferAdvanced{ID: id, Phase: phase, At: f.tick()}))
	}
}

func TestAdoption_DoesNotUndoADeletion(t *testing.T) {
	for name, remove := range volumeDeletions {
		for _, off := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", off), func(t *testing.T) {
				f := newRecovery(t, state.Level7)
				f.must(&state.FinalSnapshotsSet{Off: off})
				f.must(&state.VolumeRecordsRestored{})
				f.reportVolumes("n1", "data")
				f.reportVolumes("n2")
				remove(f)
				r := state.SnapshotRepository{ID: firstRepository, Volume: transferred, ProjectTitle: "Mice"}
				f.must(&state.SnapshotsAdopted{Repository: r, Snapshots: []state.Snapshot{
					{ID: fmt.Sprintf("%064x", 1), Node: "n1", Epoch: 1, Time: t0.Add(-time.Hour)}}})
				require.Empty(t, ask(f.fixture, (*state.Tx).Volume, transferred).Host)
				require.True(t, ask(f.fixture, (*state.Tx).VolumeIsDeleted, &r))
				require.Len(t, ask(f.fixture, (*state.Tx).SnapshotsIn, r.ID), 1)
			})
		}
	}
}

func TestFailover_DoesNotTakeItsOwnFilesForTheOriginal(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.must(&state.VolumeTransferRequested{ID: "t1", Volume: transferred, Kind: state.TransferRestore,
		Cause: state.ForFailover, Snapshot: f.loseAtStart().ID, At: f.tick()})
	advance := func(phase state.TransferPhase) any {
		return f.must(&state.VolumeTransferAdvanced{ID: "t1", Phase: phase, To: "n1", At: f.tick()})
	}
	require.Equal(t, true, advance(state.TransferCopying))
	require.Equal(t, false, advance(state.TransferSwitching), "only the staging volume is written")
	require.Equal(t, true, advance(state.TransferCopying))
	f.must(&state.VolumesReported{Node: "n1", Present: []state.VolumeRef{transferred}, At: f.tick()})
	require.NotContains(t, f.notified(), state.NoticeVolumeFound)
	require.Equal(t, true, advance(state.TransferSwitching))
}
