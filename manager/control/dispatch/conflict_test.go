package dispatch_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/volumetransfer"
	"kiosc/manager/managertest/memory"
)

type storeUp struct{ volumetransfer.Snapshots }

func (storeUp) Off() error { return nil }

func (f *fixture) requireWaiting(id, text string) {
	f.Helper()
	progress, _ := f.m1.Progress(id)
	require.Contains(f, progress.String(), text)
	require.True(f, f.read(id).Status.Starting())
}

func TestRestoredBackup_StartsOnTheNewerCopy(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, s := f.withSnapshot(state.SnapshotManual)
		d2 := f.volumeHost("d2", dataVolume)
		f.m1.stop()
		f.Do(&state.VolumeRecordsRestored{})
		f.m1 = f.manager("m3", func(cfg *dispatch.Config) { cfg.Snapshots = storeUp{} })
		f.m1.lead()
		f.connect(d1)
		f.actAndWait("c1", state.Start)
		f.requireWaiting("c1", "report their volumes after the restore: d2.")

		s.ID, s.Node, s.Epoch, s.Time = strings.Repeat("b", 64), "d2", 2, time.Now()
		f.Do(&state.SnapshotsAdopted{Repository: state.SnapshotRepository{ID: s.Repository, Volume: s.Volume},
			Snapshots: []state.Snapshot{s}})
		f.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
		memory.Pass(3 * memory.Grace)
		f.requireWaiting("c1", "report their volumes after the restore: d2.")
		f.connect(d2)
		f.requireOn(d2, "c1")
		require.True(t, d1.Volumes.Has(dataVolume))
		f.requireNotified(state.NoticeVolumeCopy, state.NoticeVolumeFound)
	})
}

func TestRestoredBackup_WaitsOnlyForAStoreThatWorks(t *testing.T) {
	for name, snapshots := range map[string]volumetransfer.Snapshots{"up": storeUp{}, "down": storeDown{}} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				d1, _ := f.withSnapshot(state.SnapshotManual)
				f.m1.stop()
				f.Do(&state.VolumeRecordsRestored{})
				f.m1 = f.manager("m3", func(cfg *dispatch.Config) { cfg.Snapshots = snapshots })
				f.m1.lead()
				f.connect(d1)
				f.actAndWait("c1", state.Start)
				if snapshots.Off() == nil {
					f.requireWaiting("c1", "search the content store")
					f.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
					memory.Pass(time.Second)
				}
				f.requireOn(d1, "c1")
			})
		})
	}
}

func TestRestoredBackup_StopsTheAppUntilACopyIsChosen(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.volumeHost("d1")
		f.connect(d1)
		f.made("c1", mounting("data"))
		f.actAndWait("c1", state.Start)
		d2 := f.volumeHost("d2", dataVolume)
		f.Do(&state.VolumeRecordsRestored{})
		f.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
		f.inventories()
		f.connect(d2)
		f.requireWaiting("c1", "cannot tell which copy")
		require.False(t, d1.Has("c1") || d2.Has("c1"))
		f.requireNotified(state.NoticeVolumeUndecided)

		for _, hosts := range [][2]*memory.Host{{d2, d1}, {d1, d2}} {
			f.Do(&state.VolumeCopyChosen{Volume: state.VolumeRef(dataVolume), Node: hosts[0].ID, At: time.Now()})
			memory.Pass(time.Second)
			f.requireOn(hosts[0], "c1")
			require.False(t, hosts[1].Has("c1"))
			f.inventories()
			require.True(t, hosts[1].Volumes.Has(dataVolume))
		}
	})
}

func TestRestoredBackup_RestartsAnAppThatItsFormerHostHasRemoved(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, s := f.withSnapshot(state.SnapshotManual)
		f.actAndWait("c1", state.Start)
		d2 := f.volumeHost("d2", dataVolume)
		f.Do(&state.VolumeRecordsRestored{})
		d1.Lose("c1")
		f.inventories()
		require.True(t, f.read("c1").Lost())
		s.ID, s.Node, s.Epoch, s.Time = strings.Repeat("b", 64), "d2", 2, time.Now()
		f.Do(&state.SnapshotsAdopted{Repository: state.SnapshotRepository{ID: s.Repository, Volume: s.Volume},
			Snapshots: []state.Snapshot{s}})
		f.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
		f.connect(d2)
		f.requireOn(d2, "c1")
	})
}
