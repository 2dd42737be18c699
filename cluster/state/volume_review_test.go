package state_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const secondRepository = "88888888-2222-4333-8444-555555555555"

// newRestored returns a cluster with three hosts that is restored from a backup, in which the volume is on n1. before
// runs before the backup.
func newRestored(t *testing.T, level state.FeatureLevel, before func(*recovery)) *recovery {
	f := newRecovery(t, level)
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n3", Name: "host3", Role: state.AgentNode}})
	if before != nil {
		before(f)
	}
	f.must(&state.VolumeRecordsRestored{})
	f.must(&state.ContentStoreRestored{At: f.tick()})
	f.must(&state.FeatureLevelReached{Level: state.Level7})
	return f
}

func snapshotted(f *recovery) { f.take(state.SnapshotManual) }

func (f *recovery) volume() state.Volume { return ask(f.fixture, (*state.Tx).Volume, transferred) }

// adopt finds a snapshot in the store. If repository is empty, it is that of the volume.
func (f *recovery) adopt(repository, node string, epoch uint64, reason state.SnapshotReason) string {
	if repository == "" {
		repository = f.volume().Repository
	}
	s := state.Snapshot{ID: fmt.Sprintf("%08x%056x", f.index, 0), Time: f.tick(), Node: node, Epoch: epoch,
		Reason: reason}
	f.must(&state.SnapshotsAdopted{Repository: state.SnapshotRepository{ID: repository, Volume: transferred},
		Snapshots: []state.Snapshot{s}})
	return s.ID
}

func (f *recovery) endAdoption() { f.must(&state.SnapshotAdoptionEnded{At: f.tick()}) }

// report sends a host's inventory at the current time.
func (f *recovery) report(node string, has bool) {
	var names []string
	if has {
		names = []string{transferred.Name}
	}
	for _, c := range f.volumeChanges(node, names...) {
		c.At = f.now
		f.must(c)
	}
}

func (f *recovery) join(node string) {
	f.must(&state.NodeRegistered{Node: state.Node{ID: node, Name: node, Role: state.AgentNode, JoinedAt: f.tick()}})
}

// usable returns the host on which the volume can be mounted and snapshotted, or "" if it can be neither.
func (f *recovery) usable() string {
	f.Helper()
	v, r := f.volume(), f.repository()
	r.Volume = transferred
	c, _ := f.container("c1")
	mounts := ask(f.fixture, (*state.Tx).DisputeOf, c.Primary) == "" &&
		len(ask(f.fixture, (*state.Tx).HostsAwaitedBy, c.Primary)) == 0
	var refusal error
	f.view(func(tx *state.Tx) error {
		_, refusal = tx.SnapshotSource(&r)
		return nil
	})
	require.Equal(f, mounts, refusal == nil, "%+v: %v", v, refusal)
	if !mounts {
		return ""
	}
	return v.Host
}

// permutations calls f with each order of the steps.
func permutations(steps []string, from int, f func([]string)) {
	if from == len(steps) {
		f(steps)
	}
	for i := from; i < len(steps); i++ {
		steps[from], steps[i] = steps[i], steps[from]
		permutations(steps, from+1, f)
		steps[from], steps[i] = steps[i], steps[from]
	}
}

func TestReview_WeighsTheEvidenceInAnyOrder(t *testing.T) {
	const undecided = ""
	on := func(nodes ...string) func(*recovery) {
		return func(f *recovery) {
			for i, node := range nodes {
				f.adopt("", node, uint64(i+2), state.SnapshotScheduled)
			}
		}
	}
	replacedOn := func(node string) func(*recovery) {
		return func(f *recovery) {
			f.must(&state.ReplacementAdopted{Volume: transferred, Repository: f.volume().Repository,
				Replacement: state.Replacement{At: f.tick(), Node: node}})
		}
	}
	failedOver := func(f *recovery) { f.replace(f.take(state.SnapshotManual).ID, "n2", state.TransferDone) }
	for name, c := range map[string]struct {
		before, store func(*recovery)
		have          []string // the hosts that have a copy
		gone          string
		want          string
	}{
		"nothing has happened": {before: snapshotted, have: []string{"n1"}, want: "n1"},
		"a failover":           {before: snapshotted, store: on("n2"), have: []string{"n1", "n2"}, want: "n2"},
		"two failovers": {before: snapshotted, store: on("n2", "n3"), have: []string{"n1", "n2", "n3"},
			want: "n3"},
		"a failover without a later snapshot": {before: snapshotted, store: replacedOn("n2"),
			have: []string{"n1", "n2"}, want: "n2"},
		"a failover whose former host is gone": {before: snapshotted, store: on("n2"), have: []string{"n2"},
			gone: "n1", want: "n2"},
		"a failover to a host that is gone": {before: snapshotted, store: on("n2"), have: []string{"n1"}, gone: "n2",
			want: undecided},
		"a failover to an unknown host": {before: snapshotted, store: on("nx"), have: []string{"n1"}, want: undecided},
		"a failover to a host that lost it": {before: snapshotted, store: on("n2"), have: []string{"n1"},
			want: undecided},
		"a failover that the store missed": {before: snapshotted, have: []string{"n1", "n2"}, want: undecided},
		"a restore in place":               {before: snapshotted, store: replacedOn("n1"), have: []string{"n1"}, want: "n1"},
		"a move":                           {before: snapshotted, store: on("n2"), have: []string{"n2"}, want: "n2"},
		"a move without a later snapshot":  {before: snapshotted, store: on("n1"), have: []string{"n2"}, want: "n2"},
		"a conflict in the backup":         {before: failedOver, have: []string{"n1", "n2"}, want: "n2"},
		"a conflict that was chosen later": {before: failedOver, store: replacedOn("n1"), have: []string{"n1", "n2"},
			want: "n1"},
		"an older copy of the store": {before: failedOver, have: []string{"n1", "n2"}, want: "n2",
			store: func(f *recovery) { f.adopt("", "n1", 1, state.SnapshotScheduled) }},
		"the first snapshot after the backup": {have: []string{"n1", "n2"}, want: "n2",
			store: func(f *recovery) { f.adopt(secondRepository, "n2", 2, state.SnapshotRestored) }},
		"deletion and re-creation": {before: snapshotted, have: []string{"n1", "n2"}, want: "n2",
			store: func(f *recovery) { f.adopt(secondRepository, "n2", 1, state.SnapshotScheduled) }},
		"no snapshots":              {have: []string{"n1"}, want: "n1"},
		"no snapshots, a move":      {have: []string{"n2"}, want: "n2"},
		"no snapshots, an import":   {have: []string{"n1", "n2"}, want: undecided},
		"no snapshots, two imports": {have: []string{"n2", "n3"}, want: undecided},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			permutations([]string{"n1", "n2", "n3", "store"}, 0, func(order []string) {
				f := newRestored(t, state.Level7, c.before)
				for _, step := range order {
					switch step {
					case "store":
						if c.store != nil {
							c.store(f)
						}
						f.endAdoption()
					case c.gone:
						f.must(&state.NodeRemoved{Node: step, Force: true, At: f.tick()})
					default:
						f.report(step, slices.Contains(c.have, step))
					}
					// If the store shows nothing, only the report of the other host can raise a doubt.
					if c.store != nil && !f.adopting() || c.before == nil && !f.adopting() {
						require.Contains(t, []string{"", c.want}, f.usable(), "%v, after %s", order, step)
					}
				}
				v := f.volume()
				require.Equal(t, c.want, f.usable(), "%v", order)
				require.ElementsMatch(t, c.have, append(v.Copies, v.Host), "%v", order)
				require.Equal(t, c.want == undecided, v.Undecided(), "%v", order)
				require.Equal(t, v.Undecided(), slices.Contains(f.notified(), state.NoticeVolumeUndecided), "%v", order)
			})
		})
	}
}

func (f *recovery) adopting() (pending bool) {
	f.view(func(tx *state.Tx) error {
		pending = tx.SnapshotAdoptionPending()
		return nil
	})
	return pending
}

func TestReview_DoesNotWaitForTheSupersededHost(t *testing.T) {
	for _, level := range []state.FeatureLevel{6, state.Level7} {
		f := newRestored(t, level, func(f *recovery) {
			snapshotted(f)
			f.completeAction(state.Start, state.Running)
		})
		newer := f.adopt("", "n2", 5, state.SnapshotScheduled)
		f.endAdoption()
		f.report("n2", true)
		require.Equal(t, "n2", f.usable())
		require.Equal(t, newer, f.point())
		require.Equal(t, []string{"n1"}, f.volume().Stale)
		require.EqualValues(t, 6, f.volume().Epoch)
		c, _ := f.container("c1")
		require.True(t, c.Primary.Status.Starting())
		require.Empty(t, c.Primary.Node)
	}
}

func TestReview_OfAVolumeThatTheBackupDoesNotKnow(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		permutations([]string{"n1", "n2", "store"}, 0, func(order []string) {
			f := newRestored(t, state.Level7, notInTheBackup)
			for _, step := range order {
				if step != "store" {
					f.report(step, true)
					continue
				}
				if snapshot {
					f.adopt(secondRepository, "n1", 1, state.SnapshotScheduled)
					f.adopt(secondRepository, "n2", 2, state.SnapshotScheduled)
				}
				f.endAdoption()
			}
			f.report("n3", false)
			require.Equal(t, map[bool]string{true: "n2"}[snapshot], f.usable(), "%v", order)
		})
	}
}

func TestReview_IgnoresALateFinalSnapshot(t *testing.T) {
	f := newRestored(t, state.Level7, snapshotted)
	recreated := state.Snapshot{ID: fmt.Sprintf("%064x", 1), Node: "n2", Epoch: 1, Time: f.tick()}
	f.adopt("", "n1", 1, state.SnapshotFinal)
	f.must(&state.SnapshotsAdopted{Repository: state.SnapshotRepository{ID: secondRepository, Volume: transferred},
		Snapshots: []state.Snapshot{recreated}})
	f.endAdoption()
	f.report("n2", true)
	require.Equal(t, "n2", f.usable())
	require.Equal(t, recreated.ID, f.point())
}

func TestReview_OfAHostThatJoinsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		before, after time.Duration // its join
		want          string
	}{
		"promptly":          {want: ""},
		"weeks later":       {before: 30 * 24 * time.Hour, want: "n1"},
		"and reports later": {after: 2 * time.Hour, want: "n1"},
	} {
		f := newRestored(t, state.Level7, nil)
		f.endAdoption()
		for _, node := range []string{"n1", "n2", "n3"} {
			f.report(node, node == "n1")
		}
		f.completeAction(state.Start, state.Running)
		f.now = f.now.Add(c.before)
		f.join("n4")
		f.now = f.now.Add(c.after)
		f.report("n4", true)
		require.Equal(t, c.want, f.usable(), name)
		app, _ := f.container("c1")
		require.Equal(t, c.want == "", app.Primary.Status.Action == state.Move, name)
	}

	f := newRestored(t, state.Level7, snapshotted)
	f.adopt("", "its former ID", 2, state.SnapshotScheduled)
	f.endAdoption()
	f.report("n1", false)
	f.join("n4")
	f.report("n4", true)
	f.report("n2", false)
	f.report("n3", false)
	require.Equal(t, "n4", f.usable(), "the only copy needs no decision")
}

func TestReview_OfARejoinedHostWhoseCopyMayBeSuperseded(t *testing.T) {
	failedOver := func(f *recovery) { f.replace(f.take(state.SnapshotManual).ID, "n2", state.TransferDone) }
	for name, c := range map[string]struct {
		before  func(*recovery)
		laterOn string
		want    string
	}{
		"it was always on one host":    {before: snapshotted, laterOn: "n1", want: "n4"},
		"it has no snapshots":          {want: "n4"},
		"a failover after the backup":  {before: snapshotted, laterOn: "n2"},
		"a failover before the backup": {before: failedOver},
		"a conflict without snapshots": {before: func(f *recovery) { f.report("n2", true) }},
	} {
		permutations([]string{"n1", "n2", "n4", "store"}, 0, func(order []string) {
			f := newRestored(t, state.Level7, c.before)
			f.report("n3", false)
			for _, step := range order {
				switch step {
				case "store":
					if c.laterOn != "" {
						f.adopt("", c.laterOn, 2, state.SnapshotScheduled)
					}
					f.endAdoption()
				case "n4":
					f.join(step)
					f.report(step, true)
				default:
					f.must(&state.NodeRemoved{Node: step, Force: true, At: f.tick()})
				}
			}
			f.report("n4", true)
			require.Equal(t, c.want, f.usable(), "%s: %v: %+v", name, order, f.volume())
		})
	}
}

func TestReview_AcceptsTwoReportsOfOneDockerEngine(t *testing.T) {
	for engine, want := range map[string]bool{"same": true, "other": false} {
		f := newRestored(t, state.Level7, nil)
		f.must(&state.NodeRegistered{Node: state.Node{ID: "n1", Name: "host1", Role: state.AgentNode, EngineID: "same"}})
		f.must(&state.NodeRegistered{Node: state.Node{ID: "n2", Name: "host2", Role: state.AgentNode, EngineID: engine}})
		f.endAdoption()
		for _, node := range []string{"n1", "n2", "n3"} {
			f.report(node, node != "n3")
		}
		require.Equal(t, want, f.usable() == "n1", engine)
	}
}

func TestReview_AsksIfTheStoreHasUnreadableEvidence(t *testing.T) {
	restored := func(before func(*recovery), have bool) *recovery {
		f := newRestored(t, state.Level7, before)
		for _, node := range []string{"n1", "n2", "n3"} {
			f.report(node, have && node == "n1")
		}
		f.must(&state.SnapshotAdoptionEnded{At: f.tick(),
			Unreadable: []state.RepositoryRef{{Volume: transferred, ID: cmp.Or(f.volume().Repository, secondRepository)}}})
		v := f.volume()
		require.Empty(t, f.usable())
		require.Contains(t, v.ReviewText().String(), "cannot be read")
		require.Contains(t, f.notified(), state.NoticeVolumeUndecided)
		return f
	}
	f := restored(snapshotted, true)
	f.must(&state.VolumeCopyChosen{Volume: transferred, Node: "n1", At: f.tick()})
	require.Equal(t, "n1", f.usable())

	f = restored(snapshotted, false)
	f.replace(f.point(), "n2", state.TransferDone)
	require.Equal(t, "n2", f.usable())

	f = restored(notInTheBackup, false)
	f.must(&state.VolumeDeleted{Volume: transferred, At: f.tick()})
	require.Nil(t, f.volume().Review)
}

func TestReview_KeepsADecisionThatPrecedesUnreadableEvidence(t *testing.T) {
	f := newRestored(t, state.Level7, snapshotted)
	f.report("n1", true)
	f.must(&state.VolumeCopyChosen{Volume: transferred, Node: "n1", At: f.tick()})
	f.must(&state.SnapshotAdoptionEnded{At: f.tick(),
		Unreadable: []state.RepositoryRef{{Volume: transferred, ID: f.volume().Repository}}})
	require.Equal(t, "n1", f.usable())
}

func notInTheBackup(f *recovery) {
	f.must(&state.FinalSnapshotsSet{Off: true})
	f.must(&state.VolumeDeleted{Volume: transferred, At: f.tick()})
}

func TestAdoption_OutranksAVolumeThatWasCreatedEmpty(t *testing.T) {
	for i, before := range []func(*recovery){notInTheBackup, notInTheBackup, nil, nil} {
		adoptedFirst := i%2 == 1
		f := newRestored(t, state.Level7, before)
		for _, node := range []string{"n1", "n2", "n3"} {
			f.report(node, false)
		}
		f.must(&state.ActionRequested{Container: "c1", Action: state.Start, Time: f.tick()})
		in, _ := f.instance("c1")
		f.must(&state.ContainerPlaced{Container: "c1", Generation: in.Status.Generation, Node: "n1"})
		require.True(t, f.volume().Reserved)
		if !adoptedFirst {
			f.report("n1", true)
		}
		adopted := f.adopt(secondRepository, "gone", 1, state.SnapshotScheduled)
		f.endAdoption()
		f.report("n1", true)
		require.Contains(t, f.notified(), state.NoticeVolumeReplaced)
		if v := f.volume(); before == nil && !adoptedFirst { // its review was still open
			require.True(t, v.Undecided())
			continue
		}
		f.take(state.SnapshotScheduled)
		require.Equal(t, adopted, f.point())
		require.Equal(t, f.take(state.SnapshotManual).ID, f.point())
	}
}

// newUndecided returns a volume with a superseded copy on n1, and a newer snapshot from a host that is gone.
func newUndecided(t *testing.T) (_ *recovery, newer string) {
	f := newRestored(t, state.Level7, snapshotted)
	newer = f.adopt("", "gone", 2, state.SnapshotScheduled)
	f.endAdoption()
	for _, node := range []string{"n1", "n2", "n3"} {
		f.report(node, node == "n1")
	}
	require.Empty(t, f.usable())
	return f, newer
}

func TestUndecided_EndsWithADecision(t *testing.T) {
	f, newer := newUndecided(t)
	f.refused(fault.Conflict, &state.VolumeTransferRequested{ID: "t", Volume: transferred, Kind: state.TransferMove})
	f.refused(fault.Conflict, &state.VolumeWritten{Volume: transferred, Node: f.volume().Host, Epoch: f.volume().Epoch})
	f.must(&state.VolumeRecordsRestored{}) // a backup of this state keeps the evidence
	f.endAdoption()
	for _, node := range []string{"n1", "n2", "n3"} {
		f.report(node, node == "n1")
	}
	require.Empty(t, f.usable())
	f.replace(newer, "n1", state.TransferDone)
	require.Equal(t, "n1", f.usable())
	require.Equal(t, newer, f.point())

	f, _ = newUndecided(t)
	f.must(&state.VolumeCopyChosen{Volume: transferred, Node: "n1", At: f.tick()})
	require.Equal(t, "n1", f.usable())
	require.Empty(t, f.point())

	f = newRestored(t, state.Level7, nil)
	f.endAdoption()
	for _, node := range []string{"n1", "n2", "n3"} {
		f.report(node, node != "n3")
	}
	f.must(&state.VolumeConflictDiscarded{Volume: transferred, Node: "n2", At: f.tick()})
	require.Equal(t, "n1", f.usable())
}

func TestUndecided_KeepsItsRecoveryPointIfDeleted(t *testing.T) {
	f, newer := newUndecided(t)
	r := f.repository()
	f.must(&state.VolumeDeleted{Volume: transferred, At: f.tick()})
	f.takeInto(r, state.SnapshotFinal)
	require.Equal(t, newer, ask(f.fixture, (*state.Tx).RepositoriesOf, transferred)[0].RecoveryPoint.ID)
}

func TestVolumeCopyChosen_SwapsTheCopies(t *testing.T) {
	f := newRecovery(t, state.Level7)
	f.replace(f.take(state.SnapshotManual).ID, "n2", state.TransferDone)
	abandoned := f.take(state.SnapshotScheduled)
	choose := func(node string) state.Command {
		return &state.VolumeCopyChosen{Volume: transferred, Node: node, At: f.tick()}
	}
	f.refused(fault.Conflict, choose("n2"))
	f.refused(fault.NotFound, choose("n3"))
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Down, At: f.tick()})
	f.refused(fault.Conflict, choose("n1"))
	f.must(&state.NodeHealthChanged{Node: "n1", Health: state.Ready, At: f.tick()})
	id := f.replace(abandoned.ID, "n2", state.TransferCopying)
	f.refused(fault.Conflict, choose("n1"))
	f.must(&state.VolumeTransferCanceled{ID: id, At: f.tick()})

	f.must(choose("n1"))
	v := f.volume()
	require.Equal(t, []any{"n1", []string{"n2"}, []string{"n2"}, true}, []any{v.Host, v.Copies, v.Stale, v.AwaitsSnapshot})
	_, ordered := f.deletions()
	require.Empty(t, ordered)
	f.must(&state.SnapshotsMaintained{Volume: transferred, Repository: abandoned.Repository})
	require.Empty(t, f.point(), "the snapshots hold the abandoned files")
	require.Equal(t, f.take(state.SnapshotRestored).ID, f.point())
}

func TestVolumeCopyChosen_OutranksSnapshotsThatAreAdoptedLater(t *testing.T) {
	f := newRestored(t, state.Level7, nil)
	f.report("n1", true)
	f.report("n2", true)
	abandoned := state.Snapshot{ID: fmt.Sprintf("%064x", 1), Node: "n2", Epoch: 2, Time: f.tick()}
	f.must(&state.VolumeCopyChosen{Volume: transferred, Node: "n1", At: f.tick()})
	f.must(&state.SnapshotsAdopted{Repository: state.SnapshotRepository{ID: secondRepository, Volume: transferred},
		Snapshots: []state.Snapshot{abandoned}})
	f.endAdoption()
	require.Equal(t, "n1", f.usable())
	require.Empty(t, f.point())
}
