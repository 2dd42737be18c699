package notices_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
)

func (f *fixture) actor(name string) (a auth.Actor) {
	f.View(func(tx *state.Tx) (err error) {
		a.User, _, err = tx.User(f.Users[name])
		return err
	})
	return a
}

// app creates an app as the contributor.
func (f *fixture) app(change func(*spec.Spec)) string {
	now := time.Now().UTC()
	c := state.FlatContainer{ID: uuid.NewString(), Project: f.Project, CreatedAt: now, ModifiedAt: now, Spec: spec.Spec{
		Title: "Atlas", Repository: "nginx", Tag: "1", Port: 80, Timeout: 60, MaxRetries: 5, InactivityDays: 7}}
	if change != nil {
		change(&c.Spec)
	}
	f.Do(&state.ContainerCreated{Container: c, User: "contributor"})
	return c.ID
}

func (f *fixture) crash(instance string) {
	f.Do(&state.ContainerReported{Container: instance, Node: managertest.Host, State: state.Exited,
		DockerID: managertest.DockerID, ExitCode: 3, Time: time.Now().UTC()})
}

// heard returns the kinds of a user's notifications, newest first.
func (f *fixture) heard(name string) (kinds []state.NoticeKind) {
	list, err := f.Service.Notices.List(f.actor(name))
	require.NoError(f.T, err)
	for _, n := range list {
		kinds = append(kinds, n.Kind)
	}
	return kinds
}

func (f *fixture) outages() (list []state.Outage) {
	f.View(func(tx *state.Tx) (err error) {
		list, err = tx.Outages()
		return err
	})
	return list
}

func (f *fixture) awaitOutagesEnd() {
	require.Eventually(f.T, func() bool { return len(f.outages()) == 0 }, managertest.Patience, time.Millisecond)
}

// awaitSent waits until the state knows of a user's emails, so that the next leader does not send them again.
func (f *fixture) awaitSent(name string) {
	require.Eventually(f.T, func() (sent bool) {
		f.View(func(tx *state.Tx) error {
			unsent, err := tx.UnsentNotices()
			sent = len(unsent[f.Users[name]]) == 0
			return err
		})
		return sent
	}, managertest.Patience, time.Millisecond)
}

func (f *fixture) watch(name, app string, watching bool) {
	require.NoError(f.T, f.Service.Apps.SetWatching(f.T.Context(), f.actor(name), app, watching))
}

var crashed = []state.NoticeKind{state.NoticeAppCrashed}

func TestWatchers_CrashLoopAndRecovery(t *testing.T) {
	f := newFixture(t)
	app := f.app(nil)
	for range 3 {
		f.Report(app, state.Running)
		stale := f.outages()
		f.crash(app)
		for _, o := range stale {
			f.Do(&state.OutageEnded{Container: app, Failures: o.Failures, Recovered: true, At: time.Now().UTC()})
		}
	}
	require.Equal(t, crashed, f.heard("contributor"))
	require.Empty(t, f.heard("owner"), "retries are left")

	stop := f.lead()
	got := f.mail()
	require.Equal(t, [2]string{"contributor@example.org", "Atlas is down"}, [2]string{got.To, got.Subject})
	require.Contains(t, got.Text, "exit code 3")
	f.awaitSent("contributor")
	stop()
	f.Report(app, state.Running)
	f.lead()
	require.Equal(t, "Atlas has recovered", f.mail().Subject)
	require.Equal(t, []state.NoticeKind{state.NoticeAppRecovered, state.NoticeAppCrashed}, f.heard("contributor"))
}

func TestWatchers_StopIsNeitherFailureNorRecovery(t *testing.T) {
	f := newFixture(t)
	app := f.app(nil)
	f.Report(app, state.Failed)
	f.Do(&state.ActionRequested{Container: app, Action: state.Stop, User: "owner", Time: time.Now().UTC()})
	f.Report(app, state.Exited)
	f.lead()
	f.awaitOutagesEnd()
	require.Equal(t, crashed, f.heard("contributor"))
}

func TestWatchers_WithoutRetries(t *testing.T) {
	f := newFixture(t)
	app := f.app(func(s *spec.Spec) { s.MaxRetries = 0 })
	f.watch("owner", app, true)
	f.watch("guest", app, true)
	f.Report(app, state.Running)
	f.crash(app)
	for _, name := range []string{"owner", "contributor", "guest"} {
		require.Equal(t, []state.NoticeKind{state.NoticeAppFailed}, f.heard(name), name)
	}
	list, err := f.Service.Notices.List(f.actor("guest"))
	require.NoError(t, err)
	require.Equal(t, "Atlas in Mice has failed.", list[0].Text)

	f.Do(&state.RoleRemoved{Project: f.Project, User: f.Users["contributor"]})
	require.Empty(t, f.heard("contributor"))
	f.lead()
	texts := make(map[string]string)
	for range 2 {
		got := f.mail()
		texts[got.To] = got.Text
	}
	require.Contains(t, texts["owner@example.org"], "exit code 3")
	require.Contains(t, texts["guest@example.org"], "Atlas in Mice has failed.")
	require.NotContains(t, texts["guest@example.org"], "exit code")
}

func TestWatchers_DeployingSubscribesUnlessUnwatched(t *testing.T) {
	f := newFixture(t)
	app := f.app(nil)
	f.watch("contributor", app, false)
	for name, want := range map[string]bool{"contributor": false, "owner": true} {
		c, _ := f.Read(app)
		f.Do(&state.ContainerUpdated{Container: app, Spec: *c.Spec(), Seen: c.Container.ModifiedAt, User: name,
			Time: time.Now().UTC(), Deploy: true})
		watching, err := f.Service.Apps.Watching(f.actor(name), app)
		require.NoError(t, err)
		require.Equal(t, want, watching, name)
	}
	f.Report(app, state.Failed)
	require.Empty(t, f.heard("owner"), "a deployment reports the failure of its trial itself")
}

func TestWatchers_HostDown(t *testing.T) {
	f := newFixture(t)
	f.Report(f.app(nil), state.Running)
	f.Do(&state.NodeHealthChanged{Node: managertest.Host, Health: state.Down, At: time.Now().UTC()})
	require.Equal(t, crashed, f.heard("contributor"))
	o := f.outages()[0]
	f.Do(&state.OutageEnded{Container: o.Container, Failures: o.Failures, Recovered: true, At: time.Now().UTC()})
	require.Len(t, f.outages(), 1, "the app only seems to run")
	f.Do(&state.NodeHealthChanged{Node: managertest.Host, Health: state.Ready, At: time.Now().UTC()})
	f.lead()
	f.awaitOutagesEnd()
	require.Equal(t, state.NoticeAppRecovered, f.heard("contributor")[0])
}

func TestWatchers_Replicas(t *testing.T) {
	f := newFixture(t)
	app := f.app(func(s *spec.Spec) { s.Replicas = 2 })
	f.Do(&state.ActionRequested{Container: app, Action: state.Start, User: "owner", Time: time.Now().UTC()})
	var pool []state.Instance
	f.View(func(tx *state.Tx) (err error) {
		pool, err = tx.PoolOf(app)
		return err
	})
	require.Len(t, pool, 2)
	for _, in := range pool {
		f.Report(in.ID, state.Running)
	}
	for _, in := range pool {
		f.crash(in.ID)
		require.Equal(t, crashed, f.heard("contributor"))
	}
}

func TestWatchers_PerUserInstancesOnceADay(t *testing.T) {
	f := newFixture(t)
	app := f.app(nil)
	f.crash(f.OwnInstance(app, "guest"))
	f.crash(f.OwnInstance(app, "owner"))
	require.Equal(t, crashed, f.heard("contributor"))
	o := f.outages()[0]
	f.Do(&state.OutageEnded{Container: app, Failures: o.Failures, At: o.Since.Add(time.Hour)})
	require.Len(t, f.outages(), 1)
	f.Do(&state.OutageEnded{Container: app, Failures: o.Failures, At: o.Since.Add(25 * time.Hour)})
	require.Empty(t, f.outages())
	require.Equal(t, crashed, f.heard("contributor"))
}

func TestWatchers_MoveDropsThoseWithoutAccess(t *testing.T) {
	f := newFixture(t)
	app, other := f.app(nil), uuid.NewString()
	f.watch("owner", app, true)
	f.Do(&state.ProjectCreated{Owner: f.Users["owner"],
		Project: state.Project{ID: other, Title: "Rats", Type: state.TypeProject}})
	_, err := f.Service.Apps.Move(t.Context(), f.actor("owner"), app, other)
	require.NoError(t, err)
	f.View(func(tx *state.Tx) error {
		for name, want := range map[string]bool{"contributor": false, "owner": true} {
			watching, err := tx.Watching(app, f.Users[name])
			require.NoError(t, err)
			require.Equal(t, want, watching, name)
		}
		return nil
	})
}

func TestWatchers_OfAppsFromBeforeTheUpgrade(t *testing.T) {
	f := &fixture{Site: managertest.New(t, serviceConfig(nil))}
	f.Level = state.ReleaseA3110a68
	f.Fill()
	app := f.app(nil)
	f.Report(app, state.Failed)
	require.Empty(t, f.heard("contributor"))
	f.Do(&state.FeatureLevelReached{Level: state.Level7})
	f.Report(app, state.Failed)
	require.Equal(t, crashed, f.heard("contributor"))
}
