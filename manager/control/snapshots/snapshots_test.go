package snapshots_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func restic(ctx context.Context, repository, password string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "restic", append([]string{"--no-cache"}, args...)...)
	cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY="+repository, "RESTIC_PASSWORD="+password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

func keepOnlyTheLatest(s *snapshots.Settings) {
	s.KeepLast, s.KeepHourly, s.KeepDaily, s.KeepWeekly = 1, 0, 0, 0
}

func TestRestic_SnapshotPruneAndRestore(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	source, target := t.TempDir(), t.TempDir()
	file := filepath.Join(source, "file")
	f.behave(func(ctx context.Context, url string, job transfer.Job) (err error) {
		switch job := job.(type) {
		case transfer.TakeSnapshot:
			_, err = restic(ctx, "rest:"+url, job.Password, "backup", source)
		case transfer.RestoreSnapshot:
			_, err = restic(ctx, "rest:"+url, job.Password, "restore", "--target", target, job.Snapshot)
		}
		return err
	})
	size := func(dir string) int { return len(strings.Join(slices.Collect(maps.Values(files(dir))), "")) }
	large := make([]byte, 1<<20)
	rand.Read(large)
	require.NoError(t, os.WriteFile(file, large, 0o600))
	first := f.take(v)
	require.Greater(t, first.Added, int64(len(large)))
	require.NoError(t, os.WriteFile(file, []byte("second"), 0o600))
	f.set(keepOnlyTheLatest)
	second := f.take(v)
	require.Equal(t, []string{second.ID}, f.ids(v))

	dir := f.dirOf(v, second.Repository)
	require.Greater(t, size(dir), len(large))
	f.collect()
	require.Less(t, size(dir), len(large)/10, "the prune frees the expired snapshot")
	require.Empty(t, f.record(v).Damage)

	var progress atomic.Int64
	staging := transfer.Volume{Staging: "s"}
	require.NoError(t, f.Restore(t.Context(), second, managertest.Host, staging,
		func(p transfer.Progress) { progress.Store(p.Done) }))
	require.Equal(t, map[string]string{target + file: "second"}, files(target))
	require.Positive(t, progress.Load())
	require.Equal(t, fault.NotFound, fault.CodeOf(f.Restore(t.Context(), first, managertest.Host, staging, nil)))

	password, err := snapshots.Password(second.Repository, f.content.Key)
	require.NoError(t, err)
	out, err := restic(t.Context(), dir, password, "--no-lock", "dump", "latest", file)
	require.NoError(t, err)
	require.Equal(t, "second", out, "plain restic reads the directory")
}

func TestReset_DropsTheSnapshotsOfALostStore(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	f.junkRepository(v)
	f.act(id, state.Stop, state.Exited)
	f.take(v)
	require.False(t, f.record(v).Changed)
	f.unreachable.Store(true)
	require.NoError(t, os.Rename(f.dir+"/store", f.dir+"/lost")) // a removal would race with the probe
	require.NoError(t, f.content.Reset(t.Context()))
	f.wait("the snapshot is dropped", func() bool { return len(f.ids(v)) == 0 })
	require.True(t, f.record(v).Changed, "the idle volume is due again")
	require.Len(t, f.notices(state.NoticeSnapshotsDamaged), 1, "the owner learns of it")
}

func TestHost_CanOnlyAppend(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	_, other := f.app("other")
	dir, otherDir := f.junkRepository(v), f.junkRepository(other)
	first, foreign := f.take(v), f.take(other)
	before := files(f.dir + "/store/" + snapshots.Prefix)
	junk := []byte("junk of the host")
	name := nameOf(junk)
	f.behave(func(_ context.Context, url string, _ transfer.Job) error {
		escape := "snapshots/../../../other/" + filepath.Base(otherDir) + "/snapshots/" + foreign.ID
		for _, c := range []struct {
			method, path string
			body         []byte
			want         int
		}{
			{"GET", "snapshots/" + first.ID, nil, 200},
			{"GET", "snapshots/" + foreign.ID, nil, 404},
			{"GET", escape, nil, 403},
			{"GET", "kiosc/", nil, 403},
			{"GET", "", nil, 403},
			{"DELETE", "snapshots/" + first.ID, nil, 403},
			{"DELETE", "config", nil, 403},
			{"DELETE", "", nil, 403},
			{"POST", "snapshots/" + first.ID, junk, 400},
			{"POST", "config", junk, 403},
			{"POST", "keys/" + name, junk, 403},
			{"POST", "kiosc/" + name, junk, 403},
			{"POST", "data/" + first.ID, junk, 400},
			{"POST", "snapshots/" + name, make([]byte, 65<<10), 413},
			{"POST", "locks/" + name, junk, 200},
			{"DELETE", "locks/" + name, nil, 200},
			{"POST", "locks/" + name, junk, 200},
			{"POST", "data/" + name, junk, 200},
			{"DELETE", "data/" + name, nil, 403},
			{"POST", "snapshots/" + name, junk, 200},
			{"POST", "snapshots/" + nameOf(junk[1:]), junk[1:], 403},
		} {
			assert.Equal(t, c.want, send(c.method, url+c.path, c.body), "%s %s", c.method, c.path)
		}
		return errors.New("the host gives up")
	})
	_, err := f.request(t.Context(), v, "")
	require.EqualError(t, err, "The host gives up.")
	require.Equal(t, before, files(f.dir+"/store/"+snapshots.Prefix), "a failed snapshot leaves nothing")

	f.behave(func(_ context.Context, url string, _ transfer.Job) error {
		assert.Equal(t, http.StatusNotFound, send("GET", url+"locks/"+name, nil), "a lock ends with its job")
		assert.Error(t, upload(url, "data"), "a restore cannot write")
		return nil
	})
	require.NoError(t, f.Restore(t.Context(), first, managertest.Host, transfer.Volume{Staging: "s"}, nil))

	f.behave(func(context.Context, string, transfer.Job) error { return nil })
	for range state.FailingSnapshots {
		_, err = f.request(t.Context(), v, "")
		require.ErrorContains(t, err, "uploaded no snapshot")
	}
	require.Equal(t, []string{first.ID}, f.ids(v))
	concerns, err := f.Concerns()
	require.NoError(t, err)
	require.Len(t, concerns, 1)
	require.Contains(t, concerns[0].Text.String(), "Mice / data")
	notices := query(f, (*state.Tx).NoticesOf, f.Users["owner"])
	notices = slices.DeleteFunc(notices, func(n state.Notice) bool { return n.Kind != state.NoticeSnapshotsFailing })
	require.Len(t, notices, 1)

	f.behave(uploadJunk)
	f.take(v)
	require.Zero(t, f.record(v).Failure)
	require.Len(t, files(dir+"/snapshots"), 2)
}

func TestTake_IsDiscardedIfTheVolumeIsReplacedMeanwhile(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	dir := f.junkRepository(v)
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		f.Do(&state.VolumesReported{Node: managertest.Host, Recreated: []state.VolumeRef{v}, At: time.Now().UTC()})
		return uploadJunk(ctx, url, job)
	})
	_, err := f.request(t.Context(), v, "")
	require.ErrorContains(t, err, "moved or replaced")
	require.Empty(t, f.ids(v))
	require.Len(t, files(dir), 1)
}

func TestTake_EndsWhenTheStoreFails(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	dir := f.junkRepository(v)
	require.NoError(t, os.WriteFile(dir+"/data", nil, 0o600))
	f.behave(func(ctx context.Context, url string, _ transfer.Job) error {
		if assert.Error(t, upload(url, "data")) {
			<-ctx.Done() // restic would retry
		}
		return nil
	})
	_, err := f.request(t.Context(), v, "")
	require.Error(t, err)
	require.Equal(t, 1, f.record(v).Failure.Count)
}

func TestTake_ContinuesAfterALeaderChange(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	f.junkRepository(v)
	reading := make(chan struct{})
	f.behave(func(ctx context.Context, _ string, _ transfer.Job) error {
		close(reading)
		<-ctx.Done()
		return ctx.Err()
	})
	taken := make(chan error)
	go func() {
		_, err := f.request(t.Context(), v, "")
		taken <- err
	}()
	<-reading
	f.behave(uploadJunk)
	f.resign()
	f.lead()
	require.NoError(t, <-taken)
	require.Len(t, f.ids(v), 1)
	require.Zero(t, f.record(v).Failure)

	// Another manager polls, and must not start a second snapshot by that.
	request, err := json.Marshal(map[string]any{"ID": "request", "Volume": v})
	require.NoError(t, err)
	for range 2 {
		f.wait("the forwarded request is done", func() bool {
			response, _ := f.Controller.Serve(t.Context(), request)
			return strings.Contains(string(response), `"Done":true`)
		})
	}
	require.Len(t, f.ids(v), 2)
}

func TestTake_IsLimited(t *testing.T) {
	f := newFixture(t)
	var volumes []state.VolumeRef
	for _, name := range []string{"a", "b", "c"} {
		_, v := f.app(name)
		f.junkRepository(v)
		volumes = append(volumes, v)
	}
	var running atomic.Int32
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		assert.EqualValues(t, 1, running.Add(1), "a project has one snapshot at a time")
		defer running.Add(-1)
		return uploadJunk(ctx, url, job)
	})
	var taking sync.WaitGroup
	for _, v := range volumes {
		taking.Go(func() {
			for range 3 {
				_, err := f.request(t.Context(), v, "ana")
				assert.NoError(t, err)
			}
		})
	}
	taking.Wait()
	_, err := f.request(t.Context(), volumes[0], "ana")
	require.NoError(t, err)
	_, err = f.request(t.Context(), volumes[0], "ana")
	require.Equal(t, fault.TooMany, fault.CodeOf(err))
	_, err = f.request(t.Context(), volumes[0], "ben")
	require.NoError(t, err)

	f.warnings.Store(&[]msg.Text{msg.OfError(transfer.ErrNoRestic)})
	_, err = f.request(t.Context(), volumes[0], "ben")
	require.ErrorContains(t, err, "Snapshots are disabled, because restic is not installed on the Docker host")
}

func TestOff_WithoutRestic(t *testing.T) {
	f := &fixture{Site: managertest.New(t, service.Config{}), dir: t.TempDir()}
	f.Fill()
	f.start()
	require.Empty(t, f.Warnings())
	_, v := f.app("data")
	t.Setenv("PATH", t.TempDir())
	_, err := f.request(t.Context(), v, "")
	require.ErrorContains(t, err, "Snapshots are disabled, because restic is not installed on the manager")
	require.Equal(t, []string{err.Error()}, msg.Strings(f.Warnings()))
}

func TestSchedule_SkipsIdleVolumes(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	_, busy := f.app("busy")
	f.junkRepository(v)
	f.junkRepository(busy)
	f.set(func(s *snapshots.Settings) { s.Interval, s.KeepLast = 100*time.Millisecond, 100 })
	f.result.Store(new(transfer.SnapshotResult)) // files change, and the pause fails
	require.Zero(t, f.jobs.Load())
	f.scheduled.Store(true)
	f.Store().Notify(state.TopicSnapshots)
	f.wait("the schedule repeats", func() bool { return len(f.ids(v)) >= 2 })
	require.Equal(t, state.SnapshotScheduled, f.record(v).RecoveryPoint.Reason)
	require.False(t, f.record(v).RecoveryPoint.Consistent)

	f.act(id, state.Stop, state.Exited)
	f.wait("the stop has its snapshot", func() bool {
		return f.record(v).RecoveryPoint.Reason == state.SnapshotStopped
	})
	require.True(t, f.record(v).RecoveryPoint.Consistent)
	idle, rounds := f.ids(v), len(f.ids(busy))
	f.wait("the other volume has more snapshots", func() bool { return len(f.ids(busy)) >= rounds+2 })
	require.Equal(t, idle, f.ids(v))

	f.resign()
	f.act(id, state.Start, state.Running)
	f.act(id, state.Stop, state.Exited)
	f.lead()
	f.wait("a run that no leader has seen has its snapshot", func() bool { return len(f.ids(v)) > len(idle) })
}

func TestDeletion_IsRecoverableUntilExpiryOrErasure(t *testing.T) {
	f := newFixture(t)
	deletions := func() (list []state.VolumeDeletion) {
		f.View(func(tx *state.Tx) (err error) {
			list, err = tx.VolumeDeletions()
			return err
		})
		return list
	}
	// cycle creates a volume with a snapshot, and deletes it with its container.
	cycle := func(host func(context.Context, string, transfer.Job) error) (v state.VolumeRef, dir string) {
		id, v := f.app("data")
		dir = f.junkRepository(v)
		f.behave(uploadJunk)
		f.take(v)
		f.behave(host)
		f.act(id, state.Delete, state.Deleted)
		f.wait("the deletion is released", func() bool { return len(deletions()) == 1 })
		f.Do(&state.ContainerReported{Container: deletions()[0].ID, Node: managertest.Host, Done: true})
		return v, dir
	}
	v, first := cycle(func(ctx context.Context, url string, job transfer.Job) error {
		assert.Empty(t, deletions(), "the host keeps the volume for its final snapshot")
		return uploadJunk(ctx, url, job)
	})
	_, second := cycle(uploadJunk)
	_, _ = f.app("data")
	require.Empty(t, f.ids(v), "a new volume has nothing of those that had its name")
	f.wait("both deletions are noted", func() bool {
		return !slices.ContainsFunc(query(f, (*state.Tx).DeletedVolumes, f.Project),
			func(r state.SnapshotRepository) bool { return r.DeletedAt.IsZero() })
	})
	f.collect()
	reasons := make(map[string]state.SnapshotReason)
	for _, r := range query(f, (*state.Tx).DeletedVolumes, f.Project) {
		reasons[f.dirOf(v, r.ID)] = r.RecoveryPoint.Reason
		require.FileExists(t, filepath.Join(f.dirOf(v, r.ID), "snapshots", r.RecoveryPoint.ID))
	}
	require.Equal(t, map[string]state.SnapshotReason{first: state.SnapshotFinal, second: state.SnapshotFinal}, reasons)

	f.set(func(s *snapshots.Settings) { s.KeepDeleted = time.Nanosecond })
	f.collect()
	require.Empty(t, query(f, (*state.Tx).DeletedVolumes, f.Project))
	require.Empty(t, files(first))
	require.Empty(t, files(second))

	third := f.junkRepository(v)
	f.behave(uploadJunk)
	old := f.take(v)
	f.Do(&state.BackupsRecorded{Add: state.Backup{At: time.Now().UTC()}})
	f.set(keepOnlyTheLatest)
	latest := f.take(v)
	f.collect()
	require.Equal(t, []string{latest.ID}, f.ids(v))
	require.FileExists(t, filepath.Join(third, "snapshots", old.ID), "a backup refers to it")

	reading := make(chan struct{})
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		assert.NoError(t, uploadJunk(ctx, url, job))
		close(reading)
		<-ctx.Done()
		return nil
	})
	taken := make(chan error)
	go func() {
		_, err := f.request(t.Context(), v, "")
		taken <- err
	}()
	<-reading
	require.NoError(t, f.Erase(t.Context(), v))
	require.ErrorContains(t, <-taken, "erased")
	require.Empty(t, files(third), "erasure overrides backups and a snapshot in progress")
	require.Empty(t, query(f, (*state.Tx).RepositoriesOf, v))
}

func TestDeletion_FinalSnapshotSurvivesALeaderChange(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	f.junkRepository(v)
	f.take(v)
	reading := make(chan struct{})
	f.behave(func(ctx context.Context, _ string, _ transfer.Job) error {
		close(reading)
		<-ctx.Done()
		return ctx.Err()
	})
	f.act(id, state.Delete, state.Deleted)
	<-reading
	f.resign()
	require.NoError(t, f.Node.Sync(t.Context()))
	f.View(func(tx *state.Tx) error {
		released, err := tx.VolumeDeletions()
		require.Empty(t, released)
		return err
	})

	f.behave(uploadJunk)
	f.lead()
	f.wait("the next leader takes it", func() bool {
		return query(f, (*state.Tx).DeletedVolumes, f.Project)[0].RecoveryPoint.Reason == state.SnapshotFinal
	})
}

func TestAdoption_AfterARestore(t *testing.T) {
	f := newFixture(t)
	volumes := make(map[string]state.VolumeRef)
	inBackup := make(map[string]state.Snapshot)
	var deletedApp string
	for _, name := range []string{"known", "erased", "unknown", "unreadable", "deleted"} {
		deletedApp, volumes[name] = f.app(name)
		f.junkRepository(volumes[name])
		inBackup[name] = f.take(volumes[name])
	}
	newer := f.take(volumes["known"])
	forged := filepath.Join(f.dirOf(newer.Volume, newer.Repository), "snapshots", nameOf(nil))
	require.NoError(t, os.WriteFile(forged, []byte("left by a host"), 0o600))
	// Neither a damaged receipt nor an unreadable repository blocks the other snapshots.
	receipts := func(name string) string { return f.dirOf(volumes[name], inBackup[name].Repository) + "/kiosc" }
	require.NoError(t, os.WriteFile(receipts("known")+"/"+f.take(volumes["known"]).ID+".json", []byte("{"), 0o600))
	require.NoError(t, errors.Join(os.RemoveAll(receipts("unreadable")), os.Symlink("/outside", receipts("unreadable"))))
	require.NoError(t, f.Erase(t.Context(), volumes["erased"]))
	f.act(deletedApp, state.Delete, state.Deleted)
	f.wait("the store knows of the deletion", func() bool {
		descriptor, _ := os.ReadFile(f.dirOf(volumes["deleted"], inBackup["deleted"].Repository) + "/kiosc/volume.json")
		return strings.Contains(string(descriptor), "DeletedAt")
	})
	f.resign()

	restored := &fixture{Site: managertest.New(t, service.Config{}), dir: f.dir}
	restored.Bootstrap()
	restored.Do(&state.ProjectCreated{Owner: restored.User("owner", false).ID,
		Project: state.Project{ID: f.Project, Title: "Mice", Type: state.TypeProject}})
	f.View(func(tx *state.Tx) error {
		restored.Do(&state.ManagerSecretSet{Name: "content-store", Sealed: tx.ManagerSecret("content-store")})
		return nil
	})
	for _, name := range []string{"known", "erased"} {
		s := inBackup[name]
		restored.Do(&state.VolumesReported{Node: s.Node, Present: []state.VolumeRef{s.Volume}})
		restored.Do(&state.SnapshotRepositoryCreated{ID: s.Repository, Volume: s.Volume})
		restored.Do(&state.SnapshotTaken{Snapshot: s})
	}
	restored.Do(&state.VolumeRecordsRestored{})
	restored.Do(&state.NodeRemoved{Node: managertest.Host, Force: true, At: time.Now().UTC()})
	pending := func() (pending bool) {
		restored.View(func(tx *state.Tx) error {
			pending = tx.SnapshotAdoptionPending()
			return nil
		})
		return pending
	}
	require.True(t, pending())
	restored.start()
	restored.wait("the adoption ends", func() bool { return !pending() })

	require.Equal(t, []string{newer.ID, inBackup["known"].ID}, restored.ids(volumes["known"]))
	require.Equal(t, newer.ID, restored.record(volumes["known"]).RecoveryPoint.ID)
	require.Empty(t, restored.ids(volumes["erased"]))
	require.Equal(t, []string{inBackup["unknown"].ID}, restored.ids(volumes["unknown"]))
	require.True(t, query(restored, (*state.Tx).Volume, volumes["unknown"]).Lost)
	for name, want := range map[string]bool{"known": true, "unreadable": true, "unknown": false, "deleted": false} {
		v := query(restored, (*state.Tx).Volume, volumes[name])
		require.Equal(t, want, v.Undecided(), name)
	}
	deleted := query(restored, (*state.Tx).DeletedVolumes, "")
	require.Len(t, deleted, 1)
	require.Equal(t, volumes["deleted"], deleted[0].Volume)
	require.Equal(t, "Mice", deleted[0].ProjectTitle)
}

func TestCollect_KeepsASnapshotWithADamagedReceipt(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	dir, id := f.junkRepository(v), nameOf(nil)
	f.take(v)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "snapshots", id), nil, 0o600))
	receipt := filepath.Join(dir, "kiosc", id+".json")
	require.NoError(t, os.WriteFile(receipt, []byte("{"), 0o600))
	require.NoError(t, os.Chtimes(receipt, time.Time{}, time.Now().Add(time.Hour)))
	f.collect()
	require.FileExists(t, filepath.Join(dir, "snapshots", id))
}

func TestExpired(t *testing.T) {
	now := time.Date(2026, 3, 18, 12, 30, 0, 0, time.UTC) // a Wednesday
	var list []state.Snapshot
	add := func(id string, age time.Duration, reason state.SnapshotReason, epoch uint64) {
		list = append(list, state.Snapshot{ID: id, Time: now.Add(-age), Reason: reason, Epoch: epoch})
	}
	const day = 24 * time.Hour
	add("latest", 0, state.SnapshotStopped, 2)
	add("x1", time.Minute, state.SnapshotStopped, 2)
	add("safety", 90*time.Second, state.SnapshotSafety, 2)
	add("manual", 2*time.Minute, state.SnapshotManual, 2)
	add("x2", 3*time.Minute, state.SnapshotManual, 2)
	add("replaced", 4*time.Minute, state.SnapshotScheduled, 1)
	add("hourly", time.Hour, state.SnapshotScheduled, 1)
	add("x3", 2*time.Hour, state.SnapshotScheduled, 1)
	add("daily", day, state.SnapshotScheduled, 1)
	add("x4", 2*day, state.SnapshotScheduled, 1)
	add("weekly", 3*day, state.SnapshotScheduled, 1)
	add("x5", 10*day, state.SnapshotScheduled, 1)
	s := snapshots.Settings{KeepLast: 1, KeepHourly: 2, KeepDaily: 2, KeepWeekly: 2, KeepDeleted: day}
	require.Equal(t, []string{"x1", "x2", "x3", "x4", "x5"}, s.Expired(list, now))
	require.Equal(t, []string{"x1", "x2", "replaced", "x3", "x4", "x5"}, s.Expired(list, now.Add(1000*day)))
}

func TestTake_HidesFileNamesOfPersonalVolumes(t *testing.T) {
	f := newFixture(t)
	f.behave(func(context.Context, string, transfer.Job) error {
		return errors.New("restic backup failed: open /volume/diagnosis.txt: input/output error")
	})
	for name, shown := range map[string]bool{"data": true, "work-" + f.Users["guest"]: false} {
		v := f.Volume(name)
		f.junkRepository(v)
		_, err := f.request(t.Context(), v, "")
		require.Error(t, err)
		for _, text := range []string{err.Error(), f.record(v).Failure.Reason} {
			require.Contains(t, text, "input/output error")
			require.Equal(t, shown, strings.Contains(text, "diagnosis"), text)
		}
	}
}
