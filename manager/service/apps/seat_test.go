package apps_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
)

// atlas is an app with the parameter d and room for one instance.
type atlas struct {
	*managertest.Site
	id          string
	connections int
	settings    service.Settings
}

func newAtlas(t *testing.T, seats int) *atlas { return newAtlasAt(t, seats, state.KnownLevel) }

func newAtlasAt(t *testing.T, seats int, level state.FeatureLevel) *atlas {
	t.Parallel()
	s := &atlas{settings: service.Settings{ShareLinks: true}}
	s.Site = managertest.New(t, service.Config{
		Now:   func() *service.Settings { return &s.settings },
		Hosts: s,
	})
	s.Level = level
	s.Fill()
	s.id = s.Container("Atlas")
	s.update(func(c *spec.Spec) {
		c.Instances, c.MaxInstances, c.Parameters = spec.PerUser, 1, map[string]string{"d": "choice a b c"}
		if seats > 0 {
			c.Instances, c.Seats = spec.Seats, seats
		}
	})
	return s
}

func (s *atlas) Reachable(string) (reachable, shuttingDown bool) { return true, false }
func (s *atlas) Epoch() uint64                                   { return 0 }
func (s *atlas) Visits(string) int                               { return s.connections }

func (s *atlas) update(change func(*spec.Spec)) {
	c, _ := s.Read(s.id)
	change(c.Spec())
	s.Do(&state.ContainerUpdated{Container: s.id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now().UTC()})
}

func (s *atlas) actor(user string) auth.Actor {
	a, err := s.Service.People.Visitor(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

// seat gives a user a running instance, last used some time ago.
func (s *atlas) seat(user, dataset string, ago time.Duration) string {
	a := s.actor(user)
	in := s.Do(&state.InstanceWanted{Container: s.id, ID: uuid.NewString(), User: a.User.ID, UserName: a.User.Name,
		Values: map[string]string{"d": dataset}, Time: time.Now().UTC().Add(-ago)}).(state.Instance)
	if in.Status.Pending() {
		s.Report(in.ID, state.Running)
	}
	return in.ID
}

// open returns the dataset that the user gets, or "queued".
func (s *atlas) open(user, dataset string) string {
	_, err := s.Service.Apps.Open(s.T.Context(), s.actor(user), s.id, map[string]string{"d": dataset}, apps.AnySeat)
	require.NoError(s.T, err)
	view, err := s.Service.Apps.Visited(s.actor(user), s.id)
	require.NoError(s.T, err)
	if view.Waits {
		return "queued"
	}
	return view.Instance.Values["d"]
}

func (s *atlas) request(user, query string) error {
	_, err := s.Service.Apps.OpenAppWith(s.Sessions[user], "", s.id, "", query)
	return err
}

func (s *atlas) removing(instance string) bool {
	in, _ := s.Read(instance)
	return in.Status().Action == state.Delete
}

func (s *atlas) crash(instance string) {
	s.Do(&state.ContainerReported{Container: instance, Node: managertest.Host, State: state.Exited,
		DockerID: managertest.DockerID, Time: time.Now().UTC()})
}

// linkVisitor seats the visitor of a link that expires after life, which may be negative.
func (s *atlas) linkVisitor(life time.Duration) (instance string) {
	now := time.Now().UTC()
	l := state.Link{ID: "l1", Hash: []byte("link"), Container: s.id, Label: "Ana", MaxVisitors: 1,
		CreatedAt: now.Add(-time.Minute), ExpiresAt: now.Add(life)}
	s.Do(&state.LinkCreated{Link: l})
	v := s.Do(&state.LinkOpened{Link: l.Hash, Hash: []byte("visit"), At: l.CreatedAt,
		ExpiresAt: l.ExpiresAt}).(state.LinkVisit)
	in := s.Do(&state.InstanceWanted{Container: s.id, ID: uuid.NewString(), User: v.User(), UserName: l.Name(),
		Values: map[string]string{"d": "a"}, Time: now}).(state.Instance)
	s.Report(in.ID, state.Running)
	return in.ID
}

func (s *atlas) hostDown() {
	s.Do(&state.NodeHealthChanged{Node: managertest.Host, Health: state.Down, At: time.Now().UTC()})
}

func (s *atlas) addHost() {
	s.Do(&state.NodeRegistered{Node: state.Node{ID: uuid.NewString(), Name: "docker-2", Role: state.AgentNode}})
}

func TestQueue_ReclaimsOnlyUnusedInstances(t *testing.T) {
	active := func(s *atlas) string { return s.seat("guest", "a", 9*time.Minute) }
	idle := func(s *atlas) string { return s.seat("guest", "a", 11*time.Minute) }
	linked := func(s *atlas) string { return s.linkVisitor(time.Hour) }
	inherited := func(s *atlas) string {
		category := state.Project{ID: uuid.NewString(), Title: "Lab", Type: state.TypeCategory}
		s.Do(&state.ProjectCreated{Owner: s.Users["outsider"], Project: category})
		s.Do(&state.ProjectChanged{ID: s.Project, Parent: &category.ID})
		return s.seat("outsider", "a", 0)
	}
	for name, c := range map[string]struct {
		holder    func(*atlas) string
		then      func(s *atlas, instance string)
		reclaimed bool
	}{
		"in use":             {active, nil, false},
		"idle":               {idle, nil, true},
		"idle but connected": {idle, func(s *atlas, _ string) { s.connections = 1 }, false},
		"idle but computing": {idle, func(s *atlas, id string) {
			s.Do(&state.ContainersBusy{Containers: []string{id}, At: time.Now().UTC()})
		}, false},
		"used again": {idle, func(s *atlas, _ string) {
			s.Do(&state.AppsAccessed{Accesses: []state.Access{{Container: s.id, User: "guest", Last: time.Now()}}})
		}, false},
		"role removed": {active, func(s *atlas, _ string) {
			s.Do(&state.RoleRemoved{Project: s.Project, User: s.Users["guest"]})
		}, true},
		"user deactivated": {active, func(s *atlas, _ string) {
			s.Do(&state.UserChanged{ID: s.Users["guest"], Active: new(false)})
		}, true},
		"addresses restricted": {active, func(s *atlas, _ string) {
			s.Do(&state.ProjectChanged{ID: s.Project,
				Access: &state.ProjectAccess{Restricted: true, AllowList: []string{"127.0.0.1"}}})
		}, false},
		"role inherited": {inherited, nil, false},
		"project moved": {inherited, func(s *atlas, _ string) {
			s.Do(&state.ProjectChanged{ID: s.Project, Parent: new("")})
		}, true},
		"link valid":   {linked, nil, false},
		"link expired": {func(s *atlas) string { return s.linkVisitor(-time.Second) }, nil, true},
		"link revoked": {linked, func(s *atlas, _ string) {
			s.Do(&state.LinkRevoked{Container: s.id, ID: "l1"})
		}, true},
		"links disabled": {linked, func(s *atlas, _ string) { s.settings.ShareLinks = false }, true},
		"failed":         {active, (*atlas).crash, true},
		"host down":      {active, func(s *atlas, _ string) { s.addHost(); s.hostDown() }, true},
		"only host down": {active, func(s *atlas, _ string) { s.hostDown() }, false},
		"idle at the quota": {idle, func(s *atlas, _ string) {
			s.update(func(c *spec.Spec) { c.MaxInstances = 0 })
			s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{Running: new(int64(1))}})
		}, true},
	} {
		for mode, seats := range map[string]int{"per user": 0, "seats": 5} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				s := newAtlas(t, seats)
				held := c.holder(s)
				if c.then != nil {
					c.then(s, held)
				}
				require.Equal(t, "queued", s.open("owner", "b"))
				require.Equal(t, c.reclaimed, s.removing(held))
				if c.reclaimed {
					s.Report(held, state.Deleted)
					require.Equal(t, "b", s.open("owner", "b"))
				}
			})
		}
	}
}

func TestQueue_VolumeOnDeadHost(t *testing.T) {
	for volume, reclaimed := range map[string]bool{"w-{user}": true, "common": false} {
		t.Run(volume, func(t *testing.T) {
			s := newAtlas(t, 0)
			s.update(func(c *spec.Spec) { c.Volumes = []spec.VolumeMount{{Name: volume, Path: "/w"}} })
			held := s.seat("guest", "a", 0)
			s.addHost()
			s.hostDown()
			s.open("owner", "b")
			require.Equal(t, reclaimed, s.removing(held), "only if the next instance could run")
		})
	}
}

func TestQueue_ReclaimsNoMoreThanNeeded(t *testing.T) {
	s := newAtlas(t, 0)
	s.update(func(c *spec.Spec) { c.MaxInstances = 2 })
	older, newer := s.seat("guest", "a", time.Hour), s.seat("root", "a", 20*time.Minute)
	var tabs sync.WaitGroup
	owner := s.actor("owner")
	for range 8 {
		tabs.Go(func() {
			_, err := s.Service.Apps.Open(t.Context(), owner, s.id, map[string]string{"d": "b"}, "")
			assert.NoError(t, err)
		})
	}
	tabs.Wait()
	require.True(t, s.removing(older))
	require.Equal(t, false, s.Do(&state.InstanceReclaimed{Instance: newer, Container: s.id, At: time.Now().UTC()}))
	require.False(t, s.removing(newer))
}

func TestQueue_QuotaThatCannotBeMet(t *testing.T) {
	s := newAtlas(t, 0)
	s.update(func(c *spec.Spec) { c.MaxInstances = 0 })
	held := s.seat("guest", "a", time.Hour)
	s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{Running: new(int64(0))}})
	_, err := s.Service.Apps.Open(t.Context(), s.actor("owner"), s.id, map[string]string{"d": "b"}, "")
	require.ErrorContains(t, err, "quota")
	require.False(t, s.removing(held))
}

func TestQueue_OrderWithDifferentValues(t *testing.T) {
	s := newAtlas(t, 2)
	held := s.seat("guest", "a", 0)
	require.Equal(t, "queued", s.open("owner", "b"))
	require.Equal(t, "a", s.open("root", "a"), "nobody ahead wants this seat")

	require.Equal(t, "queued", s.open("guest", "c"))
	require.False(t, s.removing(held), "root still uses it")
	for _, query := range []string{"", "p.d=a", "p.d=c"} {
		err := s.request("guest", query)
		require.Equal(t, fault.Conflict, fault.CodeOf(err), query)
		require.NotErrorAs(t, err, new(*apps.Vacancy), "an old tab must not leave the queue")
	}

	require.Equal(t, "queued", s.open("root", "b"))
	s.Report(held, state.Deleted)
	require.Equal(t, "queued", s.open("guest", "c"), "owner was first")
	require.Equal(t, "b", s.open("root", "b"))
	require.Equal(t, "b", s.open("owner", "b"))
}

func TestSeats_OneUserCannotEndSharedInstance(t *testing.T) {
	s := newAtlas(t, 5)
	held := s.seat("owner", "a", time.Hour)
	s.connections = 1 // owner is watching a stream
	require.Equal(t, "a", s.open("guest", "a"))
	for _, action := range []state.Action{state.Restart, state.Delete} {
		require.ErrorContains(t, s.Service.Apps.ActOnOwn(t.Context(), s.actor("guest"), s.id, action), "shared")
		_, err := s.Service.Apps.Act(t.Context(), s.actor("guest"), held, action)
		require.Equal(t, fault.NotFound, fault.CodeOf(err))
	}
	require.Equal(t, "queued", s.open("guest", "b"))
	require.NoError(t, s.request("owner", "p.d=a"))
}

func TestLink_NextVisitorSparesBusyInstance(t *testing.T) {
	s := newAtlas(t, 0)
	held, later := s.linkVisitor(time.Hour), time.Now().UTC().Add(2*state.LinkPatience)
	s.Do(&state.ContainersBusy{Containers: []string{held}, At: later})
	_, err := s.Propose(t.Context(), &state.LinkOpened{Link: []byte("link"), Hash: []byte("next"), At: later})
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	require.False(t, s.removing(held))
}

func TestReleaseSeats_WithoutQueue(t *testing.T) {
	s := newAtlas(t, 0)
	s.update(func(c *spec.Spec) { c.MaxInstances = 0 })
	revoked, idle := s.seat("guest", "a", 0), s.seat("owner", "a", time.Hour)
	s.Do(&state.RoleRemoved{Project: s.Project, User: s.Users["guest"]})
	summary, err := s.Service.Apps.ReleaseSeats(t.Context())
	require.NoError(t, err)
	require.Equal(t, "Seats released: 1", summary.String())
	require.True(t, s.removing(revoked))
	require.False(t, s.removing(idle))
}

func TestReleaseSeats_StartWaitsForHost(t *testing.T) {
	s := newAtlas(t, 5)
	s.update(func(c *spec.Spec) { c.MaxInstances, c.ReservedMemory = 0, 1<<30 })
	left, used := s.seat("guest", "a", 0), s.seat("owner", "b", 0)
	s.Do(&state.InstanceWanted{Container: s.id, ID: uuid.NewString(), User: s.Users["guest"], UserName: "guest",
		Values: map[string]string{"d": "c"}, Time: time.Now().UTC().Add(-time.Minute)})
	_, err := s.Service.Apps.ReleaseSeats(t.Context())
	require.NoError(t, err)
	require.True(t, s.removing(left))
	require.False(t, s.removing(used))
}

func TestOpenApp_ComparesValues(t *testing.T) {
	s := newAtlas(t, 0)
	s.seat("guest", "a", 0)
	for _, query := range []string{"", "p.d=a", "p.d=+a", "p.adj=%FF&d=b", "p.d=a&p.d=a", "p.x=1&p.x=2"} {
		require.NoError(t, s.request("guest", query), query)
	}
	for _, query := range []string{"p.d=b", "p%2Ed=b", "x=%&y=;&p.d=b", "p.d=b;", "p.d=5%", "p.d=", "p.d=%FF",
		"p.d=a&p.d=b", "p.d=b&p.d=a&p.d=a"} {
		var detour *apps.Detour
		require.ErrorAs(t, s.request("guest", query), &detour, query)
		require.True(t, detour.Question, query)
	}
}

func TestOpenApp_RestartWithOtherValuesFails(t *testing.T) {
	s := newAtlas(t, 0)
	id := s.seat("guest", "a", 0)
	s.open("guest", "b")
	require.Error(t, s.request("guest", ""), "the Docker container still has a")
	in, _ := s.Read(id)
	s.Do(&state.ContainerReported{Container: id, Node: managertest.Host, Generation: in.Status().Generation, Seq: 1,
		Done: true, Kept: true, State: state.Running, DockerID: managertest.DockerID, Time: time.Now().UTC()})
	require.Error(t, s.request("guest", "p.d=b"), "the agent has kept it")
	view, err := s.Service.Apps.Visited(s.actor("guest"), s.id)
	require.NoError(t, err)
	require.Equal(t, state.Failed, view.Status().State)

	s.open("guest", "b")
	s.Report(id, state.Running)
	require.NoError(t, s.request("guest", "p.d=b"))
}

func TestOpen_FailedInstanceKeepsValues(t *testing.T) {
	s := newAtlas(t, 5)
	s.update(func(c *spec.Spec) { c.MaxInstances = 0 })
	s.crash(s.seat("guest", "b", 0))
	again, err := s.Service.Apps.Open(t.Context(), s.actor("guest"), s.id, nil, "")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"d": "b"}, again.Instance.Values)
}

func TestOpen_AfterParametersChanged(t *testing.T) {
	for mode, seats := range map[string]int{"per user": 0, "seats": 5} {
		t.Run(mode, func(t *testing.T) {
			s := newAtlas(t, seats)
			old := s.seat("guest", "a", 0)
			s.update(func(c *spec.Spec) { c.Parameters = map[string]string{"set": "text"} })
			require.Error(t, s.request("guest", "p.d=b"))
			require.Error(t, s.request("guest", "p.set=b"))
			values := map[string]string{"set": "b"}
			_, err := s.Service.Apps.Open(t.Context(), s.actor("guest"), s.id, values, apps.AnySeat)
			require.NoError(t, err)
			require.True(t, s.removing(old), "its definition has no such parameter")
			s.Report(old, state.Deleted)
			got, err := s.Service.Apps.Open(t.Context(), s.actor("guest"), s.id, values, "")
			require.NoError(t, err)
			require.Equal(t, values, got.Instance.Values)
		})
	}
}

func TestOpenExactly_MisspelledParameter(t *testing.T) {
	s := newAtlas(t, 0)
	s.seat("guest", "a", 0)
	_, err := s.Service.Apps.OpenExactly(t.Context(), s.actor("guest"), s.id, map[string]string{"D": "b"}, true)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
}

func TestNotification_OneInstanceFailed(t *testing.T) {
	s := newAtlas(t, 0)
	s.update(func(c *spec.Spec) { c.MaxRetries = 0 })
	s.crash(s.seat("guest", "a", 0))
	list, err := s.Service.Notices.List(s.actor("owner"))
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, "An instance of Atlas has failed", list[0].Title)
	require.Contains(t, list[0].Text, "Atlas in Mice: the instance of guest has failed.")
}

func TestQueue_VolumeOnDrainedHost(t *testing.T) {
	s := newAtlas(t, 0)
	s.update(func(c *spec.Spec) { c.Volumes = []spec.VolumeMount{{Name: "w-{user}", Path: "/w"}} })
	running := s.seat("guest", "a", 0)
	s.addHost()
	s.Do(&state.NodeAvailabilitySet{Node: managertest.Host, Availability: state.Draining})
	require.Equal(t, "queued", s.open("owner", "b"))
	require.False(t, s.removing(running), "its user can continue on a draining host")

	s.Do(&state.InstanceAwaited{Container: s.id, User: s.Users["owner"], At: time.Now().Add(-time.Hour)}) // has left
	require.NoError(t, s.Service.Apps.ActOnOwn(t.Context(), s.actor("guest"), s.id, state.Delete))
	s.Report(running, state.Deleted)
	stuck, err := s.Service.Apps.Open(t.Context(), s.actor("guest"), s.id, map[string]string{"d": "a"}, "")
	require.NoError(t, err)
	require.Equal(t, "queued", s.open("owner", "b"))
	_, exists := s.Read(stuck.ID)
	require.False(t, exists, "it can start only on the drained host")
	require.Equal(t, "b", s.open("owner", "b"))
}

func TestQueue_QuotaHeldAboveTheMinimum(t *testing.T) {
	s := newAtlas(t, 1)
	s.update(func(c *spec.Spec) { c.Parameters, c.MinInstances, c.MaxInstances = nil, 1, 0 })
	var held []string
	for _, user := range []string{"guest", "contributor"} {
		in := s.Do(&state.InstanceWanted{Container: s.id, ID: uuid.NewString(), User: s.Users[user], UserName: user,
			Time: time.Now().UTC().Add(-time.Hour)}).(state.Instance)
		s.Report(in.ID, state.Running)
		held = append(held, in.ID)
	}
	s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{Running: new(int64(2))}})
	s.id = s.Container("Notebook")
	s.update(func(c *spec.Spec) { c.Instances, c.Parameters = spec.PerUser, map[string]string{"d": "text"} })

	require.Equal(t, "queued", s.open("owner", "b"))
	removed := slices.DeleteFunc(held, func(id string) bool { return !s.removing(id) })
	require.Len(t, removed, 1)
	s.Report(removed[0], state.Deleted)
	require.Equal(t, "b", s.open("owner", "b"))
	_, err := s.Service.Apps.Open(t.Context(), s.actor("root"), s.id, map[string]string{"d": "b"}, "")
	require.ErrorContains(t, err, "quota", "the minimum is kept")
}

func TestOpen_SwitchAtTheMaximum(t *testing.T) {
	for _, level := range []state.FeatureLevel{state.ReleaseA3110a68, state.ReleaseA3110a68 - 1} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			s := newAtlasAt(t, 5, level)
			held := s.seat("guest", "a", 0)
			_, err := s.Service.Apps.Open(t.Context(), s.actor("guest"), s.id, map[string]string{"d": "b"}, "")
			require.ErrorIs(t, err, apps.ErrOtherValues)
			require.Equal(t, "queued", s.open("guest", "b"))
			require.ErrorAs(t, s.request("guest", "p.d=b"), new(*apps.Detour))
			require.Equal(t, level >= state.ReleaseA3110a68, s.removing(held))
			if !s.removing(held) {
				_, err := s.Service.Apps.Act(t.Context(), s.actor("owner"), held, state.Delete)
				require.NoError(t, err)
			}
			s.Report(held, state.Deleted)
			require.Equal(t, "b", s.open("guest", "b"))
		})
	}
}

func TestOpenApp_RestartWithOtherValuesBelowLevel6(t *testing.T) {
	s := newAtlasAt(t, 0, state.ReleaseA3110a68-1)
	id := s.seat("guest", "a", 0)
	require.Equal(t, "b", s.open("guest", "b"))
	for _, query := range []string{"", "p.d=a", "p.d=b"} {
		require.Error(t, s.request("guest", query), "the Docker container still has a")
	}
	s.Report(id, state.Running)
	require.NoError(t, s.request("guest", "p.d=b"))
}
