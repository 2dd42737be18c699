package volumes_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/volumes"
)

// site has a per-user app, whose volume "work-{user}" the guest has used, and a project volume "data".
type site struct {
	*managertest.Site
	*volumes.Service
	hosts          *managertest.VolumeHosts
	app, otherHost string
	data, personal state.VolumeRef
}

func archive(text string) []byte { return bytes.Repeat([]byte(text), 2000) }

func newSite(t *testing.T) *site {
	t.Parallel()
	s := &site{hosts: new(managertest.VolumeHosts)}
	s.Site = managertest.New(t, service.Config{Transfers: s.hosts, Snapshots: s.hosts})
	s.hosts.Site, s.Service = s.Site, s.Site.Service.Volumes
	s.Fill()
	s.SetHealth(managertest.Host, state.Ready)
	s.otherHost, s.app = s.AddHost("docker-2"), s.Container("Notebook")
	s.Edit(s.app, func(c *spec.Spec) {
		c.Instances, c.Volumes = spec.PerUser, []spec.VolumeMount{{Name: "work-{user}", Path: "/work"}}
	})
	s.data, s.personal = s.Volume("data"), s.Volume("work-"+s.Users["guest"])
	s.hosts.Put(managertest.Host, s.data, archive("shared"))
	s.hosts.Put(managertest.Host, s.personal, archive("private"))
	return s
}

func (s *site) as(user string) auth.Actor {
	a, err := s.Site.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

func (s *site) export(a auth.Actor, v state.VolumeRef, from volumes.Source) ([]byte, error) {
	stream, err := s.Export(s.T.Context(), a, v, from)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return io.ReadAll(stream)
}

func (s *site) requireExport(user string, v state.VolumeRef, from volumes.Source, want string) {
	s.T.Helper()
	got, err := s.export(s.as(user), v, from)
	require.NoError(s.T, err)
	require.True(s.T, bytes.Equal(archive(want), got), "%.20q", got)
}

func (s *site) snapshot(user string, v state.VolumeRef) string {
	s.T.Helper()
	taken, err := s.Snapshot(s.T.Context(), s.as(user), v, false)
	require.NoError(s.T, err)
	return taken.ID
}

func (s *site) names(a auth.Actor, f volumes.Filter) (names []string) {
	s.T.Helper()
	list, err := s.List(a, f)
	require.NoError(s.T, err)
	for _, v := range list {
		names = append(names, v.Pattern()+" "+string(v.Status))
	}
	return names
}

func (s *site) deletions() (nodes []string) {
	s.View(func(tx *state.Tx) error {
		list, err := tx.VolumeDeletions()
		for _, d := range list {
			nodes = append(nodes, d.Node)
		}
		return err
	})
	return nodes
}

func refused(t *testing.T, code fault.Code, err error) {
	t.Helper()
	require.Equal(t, code, fault.CodeOf(err), "%v", err)
}

func second[T any](_ T, err error) error { return err }

func TestPersonalVolume_OnlyItsUserReadsIt(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	snapshot := s.snapshot("root", s.personal)
	s.VolumeOn(s.otherHost, s.personal.Name)
	s.hosts.Put(s.otherHost, s.personal, archive("conflict"))
	sources := []volumes.Source{{}, {Snapshot: snapshot}, {Conflict: "docker-2"}}
	others := []auth.Actor{s.as("owner"), s.as("contributor"), s.as("root"), auth.Operator()}
	for _, a := range others {
		for _, from := range sources {
			refused(t, fault.Forbidden, second(s.export(a, s.personal, from)))
		}
		refused(t, fault.Forbidden, second(s.Import(ctx, a, s.personal, true, strings.NewReader("planted"))))
		refused(t, fault.Forbidden, second(s.Restore(ctx, a, s.personal, snapshot, "")))
		refused(t, fault.Forbidden, second(s.Delete(ctx, a, s.personal)))
		refused(t, fault.Forbidden, s.Discard(ctx, a, s.personal, "docker-2"))

		// The snapshot cannot be reached through another name, and nobody can prepare a volume for the user.
		refused(t, fault.Invalid, second(s.Restore(ctx, a, s.data, snapshot, "")))
		refused(t, fault.Invalid, second(s.export(a, s.data, sources[1])))
		planted := state.VolumeRef{Project: s.Project, Name: "new-" + s.Users["guest"]}
		refused(t, fault.Forbidden, second(s.Import(ctx, a, planted, false, strings.NewReader("planted"))))
	}
	refused(t, fault.NotFound, second(s.Get(s.as("outsider"), s.personal)))
	for i, want := range []string{"private", "private", "conflict"} {
		s.requireExport("guest", state.VolumeRef{Project: s.Project, Name: "work-{user}"}, sources[i], want)
	}
	require.Empty(t, s.hosts.Staged())

	require.NoError(t, s.Discard(ctx, s.as("guest"), s.personal, "docker-2"))
	require.NoError(t, second(s.Delete(ctx, s.as("guest"), s.personal)))
	for _, a := range others {
		refused(t, fault.Forbidden, second(s.export(a, s.personal, sources[1])))
	}
	s.requireExport("guest", s.personal, sources[1], "private")

	events, err := s.Site.Service.Timeline.List(s.as("owner"), s.Project, timeline.Filter{Limit: 1})
	require.NoError(t, err)
	require.Equal(t, []any{"volume_export", "guest", true}, []any{events[0].Name, events[0].User, events[0].Classified})
}

func TestPersonalVolume_FollowsAccessToTheProject(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	guest := s.as("guest")
	limited := func(change func(*auth.Actor)) auth.Actor {
		a := guest
		change(&a)
		return a
	}
	reading := limited(func(a *auth.Actor) { a.Scope = state.ScopeRead })
	require.Len(t, s.names(reading, volumes.Filter{Mine: true}), 1)
	refused(t, fault.Forbidden, second(s.export(reading, s.personal, volumes.Source{})))
	refused(t, fault.Forbidden, second(s.Delete(ctx, reading, s.personal)))
	elsewhere := limited(func(a *auth.Actor) { a.Project = uuid.NewString() })
	require.Empty(t, s.names(elsewhere, volumes.Filter{Mine: true}))
	refused(t, fault.NotFound, second(s.export(elsewhere, s.personal, volumes.Source{})))
	refused(t, fault.NotFound, second(s.export(limited(func(a *auth.Actor) { a.App = s.app }), s.personal,
		volumes.Source{})))

	s.Do(&state.ProjectChanged{ID: s.Project, Archived: new(true)})
	s.snapshot("guest", s.personal)
	refused(t, fault.Forbidden, second(s.Delete(ctx, s.as("owner"), s.data)))
	s.requireExport("owner", s.data, volumes.Source{}, "shared")

	s.Do(&state.ProjectChanged{ID: s.Project, Archived: new(false), Access: &state.ProjectAccess{Blocked: true}})
	require.ErrorIs(t, second(s.export(guest, s.personal, volumes.Source{})), auth.ErrBlocked)
	s.Do(&state.ProjectChanged{ID: s.Project, Access: &state.ProjectAccess{}})

	s.Do(&state.RoleRemoved{Project: s.Project, User: guest.User.ID})
	require.Equal(t, []string{"work-{user} available"}, s.names(guest, volumes.Filter{}))
	refused(t, fault.Forbidden, second(s.export(guest, s.personal, volumes.Source{})))
	v, err := s.Get(guest, s.personal)
	require.NoError(t, err)
	require.Equal(t, volumes.Permissions{Delete: true}, v.Can)

	s.Do(&state.ProjectDeleted{ID: s.Project, At: time.Now().UTC()})
	s.requireExport("guest", s.personal, volumes.Source{}, "private")
	refused(t, fault.Forbidden, second(s.export(s.as("root"), s.personal, volumes.Source{})))
	refused(t, fault.NotFound, second(s.Get(s.as("owner"), s.personal)))
	require.NoError(t, second(s.Delete(ctx, guest, s.personal)))
}

func TestList_HidesOtherUsersVolumesFromGuests(t *testing.T) {
	s := newSite(t)
	s.Volume("work-" + s.Users["owner"])
	require.Len(t, s.names(s.as("contributor"), volumes.Filter{Project: s.Project}), 3)
	require.Equal(t, []string{"data available", "work-{user} available"}, s.names(s.as("guest"), volumes.Filter{}))
	require.Empty(t, s.names(s.as("outsider"), volumes.Filter{}))
	refused(t, fault.NotFound, second(s.List(s.as("outsider"), volumes.Filter{Project: s.Project})))
	refused(t, fault.Forbidden, second(s.List(s.as("owner"), volumes.Filter{Host: "docker-1"})))
	require.Empty(t, s.names(s.as("root"), volumes.Filter{Host: "docker-2"}))
}

func TestRestore_AfterAHostFailureLeavesAConflict(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	s.snapshot("guest", s.personal)
	s.hosts.Put(managertest.Host, s.personal, archive("later"))
	refused(t, fault.Conflict, second(s.Restore(ctx, s.as("root"), s.data, "", "")))

	s.SetHealth(managertest.Host, state.Down)
	refused(t, fault.Conflict, second(s.export(s.as("guest"), s.personal, volumes.Source{})))
	refused(t, fault.Forbidden, second(s.Restore(ctx, s.as("owner"), s.personal, "", "")))
	refused(t, fault.Forbidden, second(s.Restore(ctx, s.as("guest"), s.personal, "", "docker-2")))
	require.NoError(t, second(s.Restore(ctx, s.as("root"), s.personal, "", "")))
	s.CompleteTransfer(s.personal, s.otherHost)
	v, err := s.Get(s.as("guest"), s.personal)
	require.NoError(t, err)
	require.Equal(t, "docker-2", v.Host.Name)
	require.Equal(t, []client.VolumeConflict{{Host: "docker-1", HostID: managertest.Host}}, v.Conflicts)

	s.SetHealth(managertest.Host, state.Ready)
	s.requireExport("guest", s.personal, volumes.Source{Conflict: "docker-1"}, "later")
	require.ErrorContains(t, second(s.Delete(ctx, s.as("guest"), s.personal)), "conflicting copy")
	s.SetHealth(s.otherHost, state.Down)
	require.ErrorContains(t, s.Discard(ctx, s.as("guest"), s.personal, "docker-1"), "may be the only one")
	s.SetHealth(s.otherHost, state.Ready)
	require.NoError(t, s.Discard(ctx, s.as("guest"), s.personal, "docker-1"))
	require.Equal(t, []string{managertest.Host}, s.deletions())
}

func TestDelete_IsRecoverableFromAFinalSnapshot(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	guest := s.as("guest")
	s.snapshot("guest", s.personal)
	instance := s.OwnInstance(s.app, "guest")
	s.hosts.Put(managertest.Host, s.personal, archive("latest"))
	require.ErrorContains(t, second(s.Delete(ctx, guest, s.personal)), "Notebook is running")
	s.Do(&state.ActionRequested{Container: instance, Action: state.Delete, Time: time.Now().UTC()})
	s.Report(instance, state.Deleted)

	s.hosts.StallDeletions()
	removal, err := s.Delete(ctx, guest, s.personal)
	require.NoError(t, err)
	require.True(t, removal.Kept)
	require.Zero(t, removal.RecoverableUntil)
	require.Empty(t, s.names(guest, volumes.Filter{Mine: true}))
	require.Equal(t, []string{"work-{user} deleted"}, s.names(guest, volumes.Filter{Mine: true, Deleted: true}))

	require.ErrorContains(t, second(s.Restore(ctx, guest, s.personal, "", "")), "final snapshot")
	s.hosts.FinishDeletions()
	require.Equal(t, []string{managertest.Host}, s.deletions())
	gone, err := s.Get(guest, s.personal)
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(managertest.KeepDeleted), gone.RecoverableUntil, time.Hour)
	require.NoError(t, second(s.Restore(ctx, guest, s.personal, "", "")))
	s.requireExport("guest", s.personal, volumes.Source{Snapshot: s.TransferOf(s.personal).Snapshot[:8]}, "latest")
	s.CompleteTransfer(s.personal, s.otherHost)
	require.Equal(t, []string{"work-{user} available"}, s.names(guest, volumes.Filter{Mine: true}))

	s.Do(&state.FinalSnapshotsSet{Off: true})
	removal, err = s.Delete(ctx, s.as("owner"), s.data)
	require.NoError(t, err)
	require.Zero(t, removal)
	refused(t, fault.NotFound, second(s.Get(s.as("owner"), s.data)))
}

func TestDelete_KeptFilesCanBeExportedAndDiscarded(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	guest := s.as("guest")
	s.hosts.StallDeletions()
	require.NoError(t, second(s.Delete(ctx, guest, s.personal)))
	v, err := s.Get(guest, s.personal)
	require.NoError(t, err)
	require.Equal(t, []client.VolumeConflict{{Host: "docker-1", HostID: managertest.Host, Reachable: true}}, v.Kept)
	require.Nil(t, v.RecoveryPoint)
	require.Zero(t, v.RecoverableUntil)

	for _, other := range []string{"owner", "root"} {
		refused(t, fault.Forbidden, second(s.export(s.as(other), s.personal, volumes.Source{Conflict: "docker-1"})))
		refused(t, fault.Forbidden, s.Discard(ctx, s.as(other), s.personal, "docker-1"))
	}
	s.requireExport("guest", s.personal, volumes.Source{}, "private")
	require.Empty(t, s.deletions())
	require.NoError(t, s.Discard(ctx, guest, s.personal, "docker-1"))
	require.Equal(t, []string{managertest.Host}, s.deletions())
	refused(t, fault.NotFound, second(s.Get(guest, s.personal)))
}

func TestPersonalVolume_OfAnUnknownUserStaysPrivate(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	stranger := uuid.NewString()
	v := s.Volume("home-" + stranger) // the backup has neither its user nor its container
	s.hosts.Put(managertest.Host, v, archive("private"))
	snapshot := s.snapshot("root", v)
	require.Equal(t, []string{"data available", "work-{user} available"}, s.names(s.as("guest"), volumes.Filter{}))
	for _, deleted := range []bool{false, true} {
		if deleted {
			require.NoError(t, second(s.Delete(ctx, s.as("root"), v)))
		}
		refused(t, fault.NotFound, second(s.Get(s.as("guest"), v)))
		for _, user := range []string{"owner", "contributor", "root"} {
			refused(t, fault.Forbidden, second(s.export(s.as(user), v, volumes.Source{})))
			refused(t, fault.Forbidden, second(s.export(s.as(user), v, volumes.Source{Snapshot: snapshot})))
		}
		refused(t, fault.Forbidden, second(s.Restore(ctx, s.as("owner"), v, snapshot, "")))
	}
	erased, err := s.Erase(ctx, s.as("root"), stranger, true)
	require.NoError(t, err)
	require.Len(t, erased, 1)
}

func TestIncompleteSnapshot_NamesFilesOnlyToThoseWhoMayReadThem(t *testing.T) {
	s := newSite(t)
	v := s.Volume("work-" + s.Users["guest"])
	r := s.Do(&state.SnapshotRepositoryCreated{ID: uuid.NewString(), Volume: v}).(state.SnapshotRepository)
	s.Do(&state.SnapshotTaken{Snapshot: state.Snapshot{ID: strings.Repeat("a", 64), Volume: v, Repository: r.ID,
		Node: managertest.Host, Epoch: 1, Omitted: 1, Omission: "diary"}})
	for user, want := range map[string]string{"guest": "diary", "owner": "", "root": ""} {
		got, err := s.Get(s.as(user), v)
		require.NoError(t, err)
		require.Contains(t, got.RecoveryWarning.String(), "incomplete")
		require.Equal(t, []string{want, want}, []string{got.RecoveryPoint.Omission, got.Snapshots[0].Omission}, user)
	}
	all, err := s.List(s.as("root"), volumes.Filter{})
	require.NoError(t, err)
	for _, one := range all {
		require.True(t, one.RecoveryPoint == nil || one.RecoveryPoint.Omission == "")
	}
}

func TestErase_ReachesAllProjectsConflictsAndDownHosts(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	root, mice := s.as("root"), s.Project
	s.snapshot("guest", s.personal)
	s.snapshot("owner", s.data)
	s.VolumeOn(s.otherHost, s.personal.Name)
	s.SetHealth(s.otherHost, state.Down)
	instance := s.OwnInstance(s.app, "guest")

	s.Project = uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users["guest"],
		Project: state.Project{ID: s.Project, Title: "Rats", Type: state.TypeProject}})
	deleted := s.Volume("old-" + s.Users["guest"])
	s.hosts.Put(managertest.Host, deleted, archive("old"))
	s.snapshot("guest", deleted)
	require.NoError(t, second(s.Delete(ctx, s.as("guest"), deleted)))
	s.hosts.FinishDeletions()

	require.ErrorContains(t, second(s.Erase(ctx, root, "guest", true)), "still active")
	refused(t, fault.NotFound, second(s.Erase(ctx, root, "work", true)))
	s.Do(&state.UserChanged{ID: s.Users["guest"], Active: new(false)})
	list, err := s.Erase(ctx, root, "guest", false)
	require.NoError(t, err)
	require.Len(t, list, 2)
	require.Len(t, s.names(root, volumes.Filter{Deleted: true}), 3)

	erased := make(chan error, 1)
	go func() { erased <- second(s.Erase(ctx, root, "guest", true)) }()
	require.Eventually(t, func() bool {
		c, _ := s.Read(instance)
		return c.Status().Action == state.Delete
	}, managertest.Patience, time.Millisecond)
	s.Report(instance, state.Deleted)
	require.NoError(t, <-erased)
	require.Equal(t, []string{"data available"}, s.names(root, volumes.Filter{Deleted: true}))
	require.ElementsMatch(t, []string{managertest.Host, managertest.Host, s.otherHost}, s.deletions())
	refused(t, fault.NotFound, second(s.Get(root, deleted)))
	kept, err := s.Get(root, state.VolumeRef{Project: mice, Name: "data"})
	require.NoError(t, err)
	require.Len(t, kept.Snapshots, 1)
}

func TestImport_LeavesNoStagingVolumeAfterAFailure(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	owner := s.as("owner")
	s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{Volume: state.SizeLimit{Max: 1 << 20}}})
	for want, upload := range map[string]io.Reader{
		"exceed the limit": bytes.NewReader(make([]byte, 2<<20)),
		"interrupted":      io.MultiReader(bytes.NewReader(archive("x")), iotest.ErrReader(errors.New("reset"))),
	} {
		require.ErrorContains(t, second(s.Import(ctx, owner, s.data, true, upload)), want)
		require.Empty(t, s.hosts.Staged())
		require.Empty(t, s.TransferOf(s.data).ID)
	}
	require.ErrorContains(t, second(s.Import(ctx, owner, s.data, false, strings.NewReader(""))), "--force")
	for _, name := range []string{"../etc", "a/b", "", strings.Repeat("a", 300)} {
		invalid := state.VolumeRef{Project: s.Project, Name: name}
		refused(t, fault.NotFound, second(s.Import(ctx, owner, invalid, true, nil)))
	}
	unused := state.VolumeRef{Project: s.Project, Name: "unused-{user}"}
	refused(t, fault.Conflict, second(s.Import(ctx, s.as("guest"), unused, false, nil)))

	started, err := s.Import(ctx, owner, s.data, true, bytes.NewReader(archive("new")))
	require.NoError(t, err)
	require.Equal(t, map[string][]byte{started.ID: archive("new")}, s.hosts.Staged())
	require.Equal(t, "docker-1", started.To)
	require.ErrorContains(t, second(s.Import(ctx, owner, s.data, true, nil)), "in progress")
	refused(t, fault.Forbidden, s.Cancel(ctx, s.as("guest"), s.data))
	require.NoError(t, s.Cancel(ctx, owner, s.data))
	ended, err := s.Transfer(owner, s.data)
	require.NoError(t, err)
	require.Equal(t, client.OutcomeCanceled, ended.Outcome)
}

func TestExport_WithholdsTheTrailerOfAFailedJob(t *testing.T) {
	s := newSite(t)
	whole := make([]byte, 8<<20)
	s.hosts.Put(managertest.Host, s.data, whole)
	s.hosts.BreakExports()
	got, err := s.export(s.as("owner"), s.data, volumes.Source{})
	require.ErrorContains(t, err, "unreadable")
	require.LessOrEqual(t, len(got), len(whole)-1024)
}

func TestExport_LimitsTheStreamsOfAUser(t *testing.T) {
	s := newSite(t)
	s.hosts.Put(managertest.Host, s.data, make([]byte, 1<<20))
	var open []io.Closer
	for range 4 {
		stream, err := s.Export(t.Context(), s.as("owner"), s.data, volumes.Source{})
		require.NoError(t, err)
		open = append(open, stream)
	}
	refused(t, fault.TooMany, second(s.export(s.as("owner"), s.data, volumes.Source{})))
	s.requireExport("guest", s.personal, volumes.Source{}, "private")
	for _, stream := range open {
		require.NoError(t, stream.Close())
	}
	require.NoError(t, second(s.export(s.as("owner"), s.data, volumes.Source{})))
}

func TestImport_LimitsVolumesThatNoContainerNames(t *testing.T) {
	s := newSite(t)
	load := func(name string) error {
		ref := state.VolumeRef{Project: s.Project, Name: name}
		return second(s.Import(t.Context(), s.as("owner"), ref, true, bytes.NewReader(archive("x"))))
	}
	for _, name := range strings.Split("abcdefghi", "") { // "data" is the tenth
		require.NoError(t, load(name))
	}
	s.CompleteTransfer(state.VolumeRef{Project: s.Project, Name: "a"}, managertest.Host)
	require.ErrorContains(t, load("more"), "that no app uses")
	require.NoError(t, load("data"), "it exists")
	s.Edit(s.Container("Other"), func(c *spec.Spec) { c.Volumes = []spec.VolumeMount{{Name: "more", Path: "/more"}} })
	require.NoError(t, load("more"))
}
