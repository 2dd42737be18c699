package snapshots_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func (f *fixture) released() (list []state.VolumeDeletion) {
	f.View(func(tx *state.Tx) (err error) {
		list, err = tx.VolumeDeletions()
		return err
	})
	return list
}

func (f *fixture) deletedVolume() state.SnapshotRepository {
	return query(f, (*state.Tx).DeletedVolumes, f.Project)[0]
}

func (f *fixture) finalSnapshotsOff() (off bool) {
	f.View(func(tx *state.Tx) error {
		off = tx.FinalSnapshotsOff()
		return nil
	})
	return off
}

func broken(context.Context, string, transfer.Job) error { return errors.New("broken") }

func TestDeletion_KeepsTheFilesUntilASnapshotSucceeds(t *testing.T) {
	for reason, fail := range map[string]func(*fixture){
		"Broken": func(f *fixture) { f.behave(broken) },
		"restic is not installed": func(f *fixture) {
			f.warnings.Store(&[]msg.Text{msg.OfError(transfer.ErrNoRestic)})
		},
		"is down": func(f *fixture) {
			f.unreachable.Store(true)
			f.SetHealth(managertest.Host, state.Down)
		},
	} {
		t.Run(reason, func(t *testing.T) {
			f := newFixture(t)
			f.set(func(s *snapshots.Settings) { s.Interval, s.KeepDeleted = 100*time.Millisecond, time.Nanosecond })
			id, v := f.app("data")
			f.junkRepository(v)
			fail(f)
			f.act(id, state.Delete, state.Deleted)
			f.wait("the snapshot is retried", func() bool { return f.deletedVolume().Failure.Count >= 2 })
			f.collect() // the retention period must not have begun
			require.Empty(t, f.released())
			require.Contains(t, f.deletedVolume().Failure.Reason, reason)
			concerns, err := f.Concerns()
			require.NoError(t, err)
			require.Len(t, concerns, 1)
			require.Contains(t, concerns[0].Text.String(), "final snapshots fail: 1. The last one was Mice / data.")

			f.set(func(s *snapshots.Settings) { s.KeepDeleted = time.Hour })
			f.behave(uploadJunk)
			f.warnings.Store(new([]msg.Text))
			f.unreachable.Store(false)
			f.wait("the deletion is released", func() bool { return len(f.released()) == 1 })
			require.Equal(t, state.SnapshotFinal, f.deletedVolume().RecoveryPoint.Reason)
		})
	}
}

func TestDeletion_KeptFilesAreErased(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	f.junkRepository(v)
	f.behave(broken)
	f.act(id, state.Delete, state.Deleted)
	f.AwaitFinal(t.Context(), v)
	require.Empty(t, f.released())
	require.NoError(t, f.Erase(t.Context(), v))
	f.wait("the deletion is released", func() bool { return len(f.released()) == 1 })
}

func TestDeletion_SkipsTheSnapshotOnlyOnASiteWithoutAny(t *testing.T) {
	f := &fixture{Site: managertest.New(t, service.Config{}), dir: t.TempDir()}
	f.Fill()
	f.start()
	id, v := f.app("data")
	f.junkRepository(v)
	path := os.Getenv("PATH")
	for _, without := range []bool{true, false} {
		t.Setenv("PATH", map[bool]string{true: t.TempDir(), false: path}[without])
		f.Store().Notify(state.TopicSnapshots)
		f.wait("the state follows the installation", func() bool { return f.finalSnapshotsOff() == without })
	}
	f.take(v)
	t.Setenv("PATH", t.TempDir())
	f.act(id, state.Delete, state.Deleted)
	f.wait("the snapshot fails", func() bool { return f.deletedVolume().Failure.Count > 0 })
	require.False(t, f.finalSnapshotsOff())
	require.Empty(t, f.released())
}

func TestDeletion_SkipsTheSnapshotOnAHostThatCannotTakeAny(t *testing.T) {
	f := newFixture(t)
	id, _ := f.app("data")
	for _, capable := range []bool{false, true, false} {
		f.capable.Store(&map[string]bool{managertest.Host: capable})
		f.Store().Notify(state.TopicSnapshots)
		f.wait("the state follows the host", func() (follows bool) {
			f.View(func(tx *state.Tx) error {
				follows = tx.HostSnapshotsOff(managertest.Host) != capable
				return nil
			})
			return follows
		})
	}
	f.act(id, state.Delete, state.Deleted)
	require.Len(t, f.released(), 1)
}

// replace overwrites a stopped app's volume as a volume transfer does, with a snapshot or, without one, with an import.
func (f *fixture) replace(v state.VolumeRef, snapshot string) {
	c := &state.VolumeTransferRequested{ID: v.Name, Volume: v, Kind: state.TransferRestore, To: managertest.Host,
		Snapshot: snapshot}
	if snapshot == "" {
		c.Kind = state.TransferImport
	}
	f.Do(c)
	require.NoError(f.T, f.TakeSafety(f.T.Context(), v))
	f.CompleteTransfer(v, managertest.Host)
}

func TestImport_GetsASnapshotWithoutASchedule(t *testing.T) {
	f := newFixture(t)
	v := f.Volume("data")
	f.junkRepository(v)
	f.replace(v, "")
	f.wait("there is a recovery point", func() bool { return f.record(v).RecoveryPoint.ID != "" })
	require.Equal(t, state.SnapshotRestored, f.record(v).RecoveryPoint.Reason)
}

func TestRecoveryPoint_SurvivesRetentionAndARestoreOfTheCluster(t *testing.T) {
	f := newFixture(t)
	restoredTo, imported := f.Volume("restored"), f.Volume("imported")
	dirs := []string{f.junkRepository(restoredTo), f.junkRepository(imported)}
	good := f.take(restoredTo)
	f.take(restoredTo) // of the files that the restore discards
	f.replace(restoredTo, good.ID)
	f.take(imported)
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		f.behave(broken) // the imported files get no snapshot
		return uploadJunk(ctx, url, job)
	})
	f.replace(imported, "")
	for _, dir := range dirs {
		f.wait("the store knows of the replacement", func() bool {
			descriptor, _ := os.ReadFile(filepath.Join(dir, "kiosc", "volume.json"))
			return strings.Contains(string(descriptor), "Replaced")
		})
	}
	f.resign()

	g := &fixture{Site: managertest.New(t, service.Config{}), dir: f.dir}
	g.Bootstrap()
	f.View(func(tx *state.Tx) error {
		g.Do(&state.ManagerSecretSet{Name: "content-store", Sealed: tx.ManagerSecret("content-store")})
		return nil
	})
	g.Do(&state.VolumeRecordsRestored{})
	g.start()
	g.wait("the adoption ends", func() (ended bool) {
		g.View(func(tx *state.Tx) error {
			ended = !tx.SnapshotAdoptionPending()
			return nil
		})
		return ended
	})
	require.Len(t, g.ids(restoredTo), 3)
	require.Equal(t, good.ID, g.record(restoredTo).RecoveryPoint.ID)
	require.Len(t, g.ids(imported), 2)
	require.Empty(t, g.record(imported).RecoveryPoint.ID)
	g.resign()

	f.set(keepOnlyTheLatest)
	f.lead()
	f.collect()
	require.Contains(t, f.ids(restoredTo), good.ID)
}
