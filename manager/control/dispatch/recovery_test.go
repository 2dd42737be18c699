package dispatch_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/volumetransfer"
	"kiosc/manager/managertest/memory"
)

// storeDown keeps restores in the queue, where a test can see them.
type storeDown struct{ volumetransfer.Snapshots }

func (storeDown) Off() error        { return transfer.ErrNoRestic }
func (storeDown) AutoRestore() bool { return true }

func (storeDown) OffOn(string) error { return transfer.ErrNoRestic }

func (f *fixture) useStore() {
	f.m1.stop()
	f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Snapshots = storeDown{} })
	f.m1.lead()
}

// withSnapshot returns a host with the stopped container c1, whose volume has one snapshot.
func (f *fixture) withSnapshot(reason state.SnapshotReason) (*memory.Host, state.Snapshot) {
	f.useStore()
	d1 := f.volumeHost("d1")
	f.connect(d1)
	f.made("c1", mounting("data"))
	f.actAndWait("c1", state.Start, state.Stop)
	return d1, f.snapshot(reason)
}

func (f *fixture) snapshot(reason state.SnapshotReason) state.Snapshot {
	s := state.Snapshot{ID: strings.Repeat("a", 64), Volume: state.VolumeRef(dataVolume), Node: "d1", Epoch: 1,
		Repository: "11111111-2222-4333-8444-555555555555", Reason: reason, Time: time.Now()}
	f.Do(&state.SnapshotRepositoryCreated{ID: s.Repository, Volume: s.Volume})
	f.Do(&state.SnapshotTaken{Snapshot: s})
	return s
}

func (f *fixture) restoring() (snapshot string) {
	f.View(func(tx *state.Tx) error {
		t, err := tx.TransferOf(state.VolumeRef(dataVolume))
		snapshot = t.Snapshot
		return err
	})
	return snapshot
}

func TestStart_RestoresAMissingVolume(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, s := f.withSnapshot(state.SnapshotManual)
		d1.Volumes.Remove(dataVolume)
		f.actAndWait("c1", state.Start)
		require.False(t, d1.Volumes.Has(dataVolume))
		require.True(t, f.read("c1").Status.Pending())
		require.Equal(t, s.ID, f.restoring())
		f.requireNotified(state.NoticeVolumeLost)
	})
}

func TestFailover_FollowsTheSiteDefaultUnlessTheContainerIgnoresIt(t *testing.T) {
	for name, ignore := range map[string]bool{"default": false, "ignored": true} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.useStore()
				d1 := f.volumeHost("d1")
				session := f.connect(d1)
				f.made("c1", func(s *spec.Spec) {
					mounting("data")(s)
					s.IgnoreSnapshotDefaults = ignore
				})
				f.actAndWait("c1", state.Start)
				s := f.snapshot(state.SnapshotManual)
				session.Lose()
				f.connect(f.volumeHost("d2"))
				memory.Pass(3 * memory.Grace)
				require.Equal(t, !ignore, f.restoring() == s.ID)
			})
		})
	}
}

func TestStart_NeverRestoresASafetySnapshot(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, _ := f.withSnapshot(state.SnapshotSafety)
		d1.Volumes.Remove(dataVolume)
		f.actAndWait("c1", state.Start)
		require.False(t, d1.Volumes.Has(dataVolume))
		require.Empty(t, f.restoring())
		text, _ := f.m1.Progress("c1")
		require.Contains(t, text.String(), "hold only files that were replaced later")

		f.actAndWait("c1", state.Stop)
		f.Do(&state.VolumeDeleted{Volume: state.VolumeRef(dataVolume)})
		f.actAndWait("c1", state.Start)
		f.requireOn(d1, "c1")
	})
}

func TestStart_UsesAConflictOfAMissingVolume(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.volumeHost("d1"), f.volumeHost("d2", dataVolume)
		f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		f.connect(d2)
		d1.Volumes.Remove(dataVolume)
		f.actAndWait("c1", state.Start)
		f.requireOn(d2, "c1")
	})
}

func TestStart_WaitsForKeptFilesWithItsVolumesName(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, s := f.withSnapshot(state.SnapshotManual)
		f.actAndWait("c1", state.Delete)
		f.Do(&state.SnapshotFailed{Volume: s.Volume, Repository: s.Repository})
		f.container("c2", mounting("data"))
		f.inventories()
		require.True(t, d1.Volumes.Has(dataVolume))
		require.False(t, d1.Has("c2"))
		text, _ := f.m1.Progress("c2")
		require.Contains(t, text.String(), "final snapshot of an earlier volume")
	})
}

func TestDeletion_OfAVolumeThatWasNeverCreatedDoesNotDelayTheNextStart(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1")
		d1.Stalls = func(o *wire.Order) bool { return o.Container == "c1" && o.Action == "start" }
		f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Delete)
		f.made("c2", mounting("data"))
		f.actAndWait("c2", state.Start)
		f.requireOn(d1, "c2")
		f.requireNotified()
	})
}

func TestReport_OfARecreatedVolumeCountsOnce(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1")
		f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start, state.Stop)
		d1.Stalls = func(*wire.Order) bool { return true }
		f.actAndWait("c1", state.Start)
		report := &wire.Report{Seq: 100, Container: "c1", Generation: f.read("c1").Status.Generation, State: "created",
			Observed: wire.Observed{Container: "c1"}, Recreated: []wire.VolumeRef{dataVolume}}
		f.actAndWait("c1", state.Stop) // an overtaken report still counts
		epoch := func() (epoch uint64) {
			require.NoError(t, d1.Send(report))
			memory.Pass(time.Second)
			f.View(func(tx *state.Tx) error {
				v, err := tx.Volume(state.VolumeRef(dataVolume))
				epoch = v.Epoch
				return err
			})
			return epoch
		}
		require.EqualValues(t, 2, epoch())
		report.Seq, report.Generation = 101, f.read("c1").Status.Generation
		require.EqualValues(t, 3, epoch())
		require.EqualValues(t, 3, epoch())
	})
}

func TestSnapshotHosts_FollowsTheAgents(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		current, old, withoutRestic := f.Host("d1"), f.Host("d2"), f.Host("d3")
		f.Host("silent")
		current.SupportsBundles, withoutRestic.SupportsBundles = true, true
		withoutRestic.Ack = func(ack *wire.LeaseAck) { ack.Warnings = []msg.Text{msg.OfError(transfer.ErrNoRestic)} }
		for _, h := range []*memory.Host{current, old, withoutRestic} {
			f.connect(h)
		}
		require.Equal(t, map[string]bool{"d1": true, "d2": false, "d3": false}, f.m1.SnapshotHosts())
	})
}
