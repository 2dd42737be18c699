package snapshots_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/snapshots"
)

// watchJobs returns a function that returns the snapshot jobs since its last call.
func (f *fixture) watchJobs() func() []transfer.TakeSnapshot {
	var mu sync.Mutex
	var jobs []transfer.TakeSnapshot
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		mu.Lock()
		defer mu.Unlock()
		jobs = append(jobs, job.(transfer.TakeSnapshot))
		return uploadJunk(ctx, url, job)
	})
	return func() (seen []transfer.TakeSnapshot) {
		mu.Lock()
		defer mu.Unlock()
		seen, jobs = jobs, nil
		return seen
	}
}

func TestTake_PausesIfFilesHaveChanged(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	f.junkRepository(v)
	jobs := f.watchJobs()
	for name, c := range map[string]struct {
		unchanged, site, explicit, ignore, paused bool
	}{
		"changed":                 {site: true, paused: true},
		"unchanged":               {site: true, unchanged: true},
		"off on the site":         {},
		"ignored default":         {site: true, ignore: true},
		"explicit, off on a site": {explicit: true, unchanged: true, paused: true},
		"explicit and ignoring":   {explicit: true, ignore: true, paused: true},
	} {
		f.set(func(s *snapshots.Settings) { s.Pause = c.site })
		f.Edit(id, func(s *spec.Spec) { s.SnapshotPause, s.IgnoreSnapshotDefaults = c.explicit, c.ignore })
		f.result.Store(&transfer.SnapshotResult{Unchanged: c.unchanged, Paused: true})
		s := f.take(v)
		passes := jobs()
		require.Zero(t, passes[0].Pause, name)
		require.Equal(t, c.paused, passes[len(passes)-1].Pause > 0, name)
		require.Equal(t, c.paused || c.unchanged, s.Consistent, name)
	}
}

func TestTake_KeepsAnIncompleteSnapshotUnlessTheFilesAreDiscarded(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	dir := f.junkRepository(v)
	f.act(id, state.Stop, state.Exited)
	f.set(keepOnlyTheLatest)
	complete := f.take(v)
	f.result.Store(&transfer.SnapshotResult{Files: 1, Omitted: 1, Omission: `"patient-17" (file name too long)`})
	f.take(v)
	last := f.take(v)
	require.Contains(t, last.Omission, "patient-17")
	require.Equal(t, []string{last.ID, complete.ID}, f.ids(v))
	require.Len(t, f.notices(state.NoticeSnapshotIncomplete), 1)
	require.NotContains(t, fmt.Sprint(files(dir), f.notices(state.NoticeSnapshotIncomplete)), "patient-17")

	require.ErrorContains(t, f.TakeSafety(t.Context(), v), "incomplete")
	f.Do(&state.VolumeDeleted{Volume: v})
	f.wait("the final snapshot fails", func() bool { return f.deletedVolume().Failure.Count > 0 })
	require.Empty(t, f.released())
}

func TestTake_KeepsTheSnapshotBeforeASuddenLoss(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	dir := f.junkRepository(v)
	f.set(keepOnlyTheLatest)
	take := func(files int64) string {
		f.result.Store(&transfer.SnapshotResult{Files: files, Bytes: 100 * files, Unchanged: true})
		return f.take(v).ID
	}
	take(3100)
	before := take(3031)
	take(0)
	last := take(1)
	require.Equal(t, []string{last, before}, f.ids(v))
	notices := f.notices(state.NoticeFilesLost)
	require.Len(t, notices, 1)
	require.Contains(t, notices[0].Reason, "from 3031 to 0. The snapshot "+before[:state.ShortSnapshotID])
	require.Contains(t, files(dir)[dir+"/kiosc/"+before+".json"], "LossAt")
}

func TestExpired_WithDamageAndLosses(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	kinds := map[rune]state.Snapshot{
		'.': {},
		'i': {Omitted: 1},
		's': {Reason: state.SnapshotSafety},
		'd': {DamagedAt: now.Add(-day)},
		'D': {DamagedAt: now.Add(-15 * day)},
		'l': {LossAt: now.Add(-89 * day)},
		'L': {LossAt: now.Add(-91 * day)},
	}
	for list, want := range map[string]string{ // newest first; x has expired
		"dd..":         "dd.x",
		"D.D.":         "D.xx",
		"sss..":        "sss.x",
		"ii..":         "ix.x",
		"..lL":         ".xlx",
		".lllllllllll": ".xllllllllll",
	} {
		var all []state.Snapshot
		for i, kind := range list {
			s := kinds[kind]
			s.ID, s.Time, s.Files = fmt.Sprint(i), now.Add(-time.Duration(i)*time.Hour), int64(i)
			all = append(all, s)
		}
		got := strings.Split(list, "")
		for _, id := range (snapshots.Settings{KeepLast: 1}).Expired(all, now) {
			var i int
			fmt.Sscan(id, &i)
			got[i] = "x"
		}
		require.Equal(t, want, strings.Join(got, ""), list)
	}
}
