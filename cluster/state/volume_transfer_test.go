package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

var transferred = state.VolumeRef{Project: "p1", Name: "data"}

// newTransferFixture has the container c1 running on n1 with the volume data.
func newTransferFixture(t *testing.T) *fixture {
	f := newVolumeFixture(t)
	f.must(&state.ContainerCreated{Container: withVolumes("c1", "data", "/data")})
	f.start("c1", "d1")
	return f
}

func (f *fixture) requestTransfer(id string, kind state.TransferKind, to string) state.VolumeTransfer {
	f.Helper()
	return f.must(&state.VolumeTransferRequested{ID: id, Volume: transferred, Kind: kind, To: to, Snapshot: "s",
		At: t0}).(state.VolumeTransfer)
}

func (f *fixture) advanceTransfer(id string, phases ...state.TransferPhase) (advanced bool) {
	f.Helper()
	for _, phase := range phases {
		advanced = f.must(&state.VolumeTransferAdvanced{ID: id, Phase: phase, At: t0}).(bool)
	}
	return advanced
}

// evicted reports that n1 has removed the Docker container of c1.
func (f *fixture) evicted() {
	f.Helper()
	in, _ := f.instance("c1")
	require.Equal(f, state.Move, in.Status.Action)
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: in.Status.Generation, Seq: 100, Done: true,
		State: state.Deleted, Time: t0})
}

func (f *fixture) placeable(node string) bool {
	in, _ := f.instance("c1")
	return f.must(&state.ContainerPlaced{Container: "c1", Generation: in.Status.Generation, Node: node}).(bool)
}

func (f *fixture) transferredVolume() (v state.Volume, deletedOn []string) {
	f.view(func(tx *state.Tx) (err error) {
		for _, node := range []string{"n1", "n2"} {
			if tx.DeletesVolume(node, transferred) {
				deletedOn = append(deletedOn, node)
			}
		}
		v, err = tx.Volume(transferred)
		return err
	})
	return v, deletedOn
}

func TestVolumeTransfer_MoveKeepsTheSourceUntilTheCommit(t *testing.T) {
	f := newTransferFixture(t)
	f.requestTransfer("t1", state.TransferMove, "n2")
	require.False(t, f.advanceTransfer("t1", state.TransferDone), "no phase can be skipped")
	require.True(t, f.advanceTransfer("t1", state.TransferCopying))
	f.reportVolumes("n2", "data")
	require.True(t, f.advanceTransfer("t1", state.TransferSwitching))
	require.False(t, f.advanceTransfer("t1", state.TransferDone), "the app still runs")
	f.evicted()
	require.False(t, f.placeable("n1") || f.placeable("n2"))
	v, deletedOn := f.transferredVolume()
	require.Equal(t, state.Volume{VolumeRef: transferred, Host: "n1", Epoch: 1}, v, "a partial copy is no copy")
	require.Empty(t, deletedOn)

	require.True(t, f.advanceTransfer("t1", state.TransferDone))
	f.reportVolumes("n1", "data")
	v, deletedOn = f.transferredVolume()
	require.Equal(t, state.Volume{VolumeRef: transferred, Host: "n2", Epoch: 2}, v)
	require.Equal(t, []string{"n1"}, deletedOn)
	require.False(t, f.placeable("n1"))
	require.True(t, f.placeable("n2"))

	f.requestTransfer("t2", state.TransferMove, "n1")
	require.False(t, f.advanceTransfer("t2", state.TransferCopying), "the pending deletion would hit the new copy")
}

func TestVolumeTransfer_FailureDeletesOnlyTheTarget(t *testing.T) {
	f := newTransferFixture(t)
	f.requestTransfer("t1", state.TransferMove, "n2")
	f.advanceTransfer("t1", state.TransferCopying, state.TransferSwitching)
	f.evicted()
	f.must(&state.VolumeTransferCanceled{ID: "t1", At: t0})
	require.False(t, f.advanceTransfer("t1", state.TransferDone))
	v, deletedOn := f.transferredVolume()
	require.Equal(t, "n1", v.Host)
	require.Equal(t, []string{"n2"}, deletedOn)
	require.True(t, f.placeable("n1"))

	f.must(&state.VolumeTransfersPruned{Before: t0.Add(time.Hour)})
	require.Zero(t, f.requestTransfer("t1", state.TransferMove, "n2").Failures)
}

func TestVolumeTransfer_NeverOverwritesASecondCopy(t *testing.T) {
	f := newTransferFixture(t)
	f.requestTransfer("t1", state.TransferMove, "n2")
	f.reportVolumes("n2", "data")
	f.refused(fault.Conflict, &state.VolumeTransferAdvanced{ID: "t1", Phase: state.TransferCopying, At: t0})
	f.must(&state.VolumeTransferFailed{ID: "t1", At: t0})
	_, deletedOn := f.transferredVolume()
	require.Empty(t, deletedOn)
	f.refused(fault.Conflict, &state.VolumeTransferRequested{ID: "t2", Volume: transferred, Kind: state.TransferMove,
		To: "n2", At: t0})
}

func TestVolumeTransfer_RestoreInPlaceCannotBeCanceledHalfway(t *testing.T) {
	f := newTransferFixture(t)
	require.Equal(t, "n1", f.requestTransfer("t1", state.TransferRestore, "").To)
	f.advanceTransfer("t1", state.TransferCopying, state.TransferSwitching)
	require.False(t, f.advanceTransfer("t1", state.TransferReplacing))
	f.evicted()
	require.True(t, f.advanceTransfer("t1", state.TransferReplacing))
	f.refused(fault.Conflict, &state.VolumeTransferCanceled{ID: "t1", At: t0})
	require.True(t, f.advanceTransfer("t1", state.TransferDone))
	v, deletedOn := f.transferredVolume()
	require.Equal(t, state.Volume{VolumeRef: transferred, Host: "n1", Epoch: 2}, v)
	require.Empty(t, deletedOn)
}

func TestVolumeTransfer_PartlyOverwrittenGetsNoSnapshot(t *testing.T) {
	f := newTransferFixture(t)
	create := &state.SnapshotRepositoryCreated{ID: volumeUser, Volume: transferred}
	f.requestTransfer("t1", state.TransferRestore, "")
	f.advanceTransfer("t1", state.TransferCopying, state.TransferSwitching)
	f.evicted()
	require.True(t, f.advanceTransfer("t1", state.TransferReplacing))
	f.must(&state.VolumeTransferFailed{ID: "t1", At: t0})
	f.refused(fault.Conflict, create)

	f.requestTransfer("t2", state.TransferMove, "n2")
	require.True(t, f.advanceTransfer("t2", state.TransferCopying, state.TransferSwitching, state.TransferDone))
	f.refused(fault.Conflict, create)

	f.requestTransfer("t3", state.TransferRestore, "")
	require.True(t, f.advanceTransfer("t3", state.TransferCopying, state.TransferSwitching, state.TransferReplacing,
		state.TransferDone))
	f.must(create)
}

func TestVolumeDeleted_AgainKeepsTheFinalSnapshot(t *testing.T) {
	for name, again := range map[string]func(*fixture){
		"alone": func(f *fixture) {
			f.completeAction(state.Stop, state.Exited)
			f.must(&state.VolumeDeleted{Volume: transferred, At: t0})
		},
		"with its container": func(f *fixture) {
			require.Empty(f, f.own("c1"))
			f.completeAction(state.Delete, state.Deleted)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTransferFixture(t)
			f.must(&state.SnapshotRepositoryCreated{ID: volumeUser, Volume: transferred})
			f.completeAction(state.Stop, state.Exited)
			f.must(&state.VolumeDeleted{Volume: transferred, At: t0})
			f.must(&state.ActionRequested{Container: "c1", Action: state.Start, Time: t0})
			require.True(t, f.placeable("n1"), "the start reserves the name, and waits for the deletion")
			again(f)
			f.view(func(tx *state.Tx) error {
				held, err := tx.HeldVolumeDeletions()
				require.Len(t, held, 1)
				return err
			})
		})
	}
}

// completeAction requests an action for c1, and reports its result from n1.
func (f *fixture) completeAction(action state.Action, result state.State) {
	f.Helper()
	f.must(&state.ActionRequested{Container: "c1", Action: action, Time: t0})
	in, _ := f.instance("c1")
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: in.Status.Generation, Seq: 100, Done: true,
		State: result, Time: t0})
}

func TestVolumeTransfer_FailoverKeepsAConflictThatIsNeverMounted(t *testing.T) {
	f := newTransferFixture(t)
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Down, At: t0})
	f.requestTransfer("t1", state.TransferRestore, "n2")
	require.True(t, f.advanceTransfer("t1", state.TransferCopying, state.TransferSwitching, state.TransferDone))
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Ready, At: t0})
	f.reportVolumes("n1", "data")
	v, deletedOn := f.transferredVolume()
	require.Equal(t, "n2", v.Host)
	require.Equal(t, []string{"n1"}, v.Copies)
	require.Empty(t, deletedOn)
	in, _ := f.instance("c1")
	require.True(t, in.Status.Starting() && in.Node == "", "the former Docker container is an orphan")

	f.reportVolumes("n2")
	f.reportVolumes("n1", "data")
	v, _ = f.transferredVolume()
	require.True(t, v.Lost)
	require.False(t, f.placeable("n1"))
}

func TestVolumeTransfer_AutomaticRestoreYieldsToAReturningHost(t *testing.T) {
	f := newTransferFixture(t)
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Down, At: t0})
	f.must(&state.VolumeTransferRequested{ID: "t1", Volume: transferred, Kind: state.TransferRestore, To: "n2",
		Cause: state.ForFailover, Snapshot: "s", At: t0})
	f.advanceTransfer("t1", state.TransferCopying, state.TransferSwitching)
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Ready, At: t0})
	f.refused(fault.Conflict, &state.VolumeTransferAdvanced{ID: "t1", Phase: state.TransferDone, At: t0})
}

func TestVolumeTransfer_BackupRestoreDeletesNoCopy(t *testing.T) {
	f := newTransferFixture(t)
	f.requestTransfer("t1", state.TransferMove, "n2")
	f.advanceTransfer("t1", state.TransferCopying)
	f.must(&state.VolumeRecordsRestored{}) // the move has completed since the backup
	f.reportVolumes("n2", "data")
	f.reportVolumes("n1")
	v, deletedOn := f.transferredVolume()
	require.Equal(t, "n2", v.Host)
	require.False(t, v.Lost)
	require.Empty(t, deletedOn)
}

func TestMountedTogether_FollowsContainersAndOwners(t *testing.T) {
	const other = "11111111-2222-4333-8444-555555555555"
	f := newVolumeFixture(t)
	f.must(&state.UserCreated{User: state.User{ID: other, Name: "other", Active: true}})
	f.visited(func(c *state.FlatContainer) {
		c.Volumes = []spec.VolumeMount{{Name: "w-{user}", Path: "/w"}, {Name: "x-{user}", Path: "/x"}}
	})
	f.reportVolumes("n1", "w-"+volumeUser, "x-"+volumeUser, "w-"+other, "course", "unrelated")
	together := func(name string) (names []string) {
		f.view(func(tx *state.Tx) (err error) {
			names, err = tx.Volumes().MountedTogether(state.VolumeRef{Project: "p1", Name: name})
			return err
		})
		return names
	}
	require.Equal(t, []string{"w-" + volumeUser, "x-" + volumeUser}, together("w-"+volumeUser))
	require.Equal(t, []string{"course"}, together("course"))

	f.must(f.updated(func(s *spec.Spec) { s.Volumes = append(s.Volumes, spec.VolumeMount{Name: "course", Path: "/c"}) }))
	require.ElementsMatch(t, []string{"w-" + volumeUser, "x-" + volumeUser, "w-" + other, "course"}, together("w-"+other))
}

func TestCheckSharedHost_RejectsIncompatibleConstraints(t *testing.T) {
	f := newVolumeFixture(t)
	pinned := withVolumes("c1", "data", "/data")
	pinned.Constraints = []string{"node.name==host2"}
	f.must(&state.ContainerCreated{Container: pinned})
	check := func(volume, constraint string) error {
		c := state.Container{ID: "c2", Project: "p1"}
		c.Spec.Volumes, c.Spec.Constraints = []spec.VolumeMount{{Name: volume, Path: "/data"}}, []string{constraint}
		return f.store.View(func(tx *state.Tx) error { return tx.Volumes().CheckSharedHost(&c) })
	}
	var refused *fault.Error
	require.ErrorAs(t, check("data", "node.name!=host2"), &refused)
	require.Contains(t, refused.Sentence().String(), "must run on the same Docker host")
	require.NoError(t, check("data", "node.name==host2"))
	require.NoError(t, check("other", "node.name!=host2"))
	require.NoError(t, check("data", "node.name==future"), "a host may still join")
}

func TestVolumeTransfer_RefusesATargetWithTheSameDockerEngine(t *testing.T) {
	f := newTransferFixture(t)
	for _, id := range []string{"n1", "n2"} {
		f.must(&state.NodeRegistered{Node: state.Node{ID: id, Name: "on-" + id, Role: state.AgentNode, EngineID: "e"}})
	}
	f.refused(fault.Conflict, &state.VolumeTransferRequested{ID: "t1", Volume: transferred, Kind: state.TransferMove,
		To: "n2", At: t0})
}
