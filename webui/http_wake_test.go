package webui_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/webui"
)

var wakeSeeds = flag.Uint64("wake-seeds", 1, "number of random sequences in TestWatch_FiresWhenThePageChanges")

// pagesOf returns the URLs of the event streams of a member's pages.
func pagesOf(category, project, container string) []string {
	return []string{
		"/follow/", "/follow/apps/", "/follow/containerlist/", "/follow/volumes/", "/follow/project/" + category,
		"/follow/project/" + project, "/follow/containers/" + project, "/follow/volumes/project/" + project,
		"/follow/project/network/" + project, "/follow/containers/instances/" + container,
		"/containers/ajax/events/" + container, "/containers/ajax/events/" + container + "?as=visitor",
	}
}

// probes opens pages for a user, by user and URL.
func (s *testSite) probes(user string, urls ...string) map[string]*webui.Probe {
	app := managertest.NewApp(s.ui.ErrorHandler)
	s.ui.Register(app)
	probes := make(map[string]*webui.Probe)
	for _, url := range urls {
		probes[user+" "+url] = s.ui.Probe(s.T, app, url, s.Sessions["root"], s.Sessions[user])
	}
	return probes
}

func (s *testSite) addProject(kind state.Type, parent, owner string) string {
	id := uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users[owner],
		Project: state.Project{ID: id, Title: id, Type: kind, Parent: parent}})
	return id
}

func (s *testSite) addContainer(project string) string {
	defer func(own string) { s.Project = own }(s.Project)
	s.Project = project
	return s.Container(uuid.NewString())
}

func TestWatch_IgnoresUnrelatedChanges(t *testing.T) {
	s := newSite(t)
	// Both projects are in one category, and their apps run on one host.
	category := s.addProject(state.TypeCategory, "", "root")
	s.Do(&state.ProjectChanged{ID: s.Project, Parent: &category})
	own := s.addProject(state.TypeProject, category, "outsider")
	ownApp, app := s.addContainer(own), s.Container("App")
	s.Report(ownApp, state.Running)
	probes, related := s.probes("outsider", pagesOf(category, own, ownApp)...), s.probes("guest", "/follow/apps/")
	account, stop := s.Service.People.WatchAccount(s.Users["outsider"])
	defer stop()
	now, guest := time.Now().UTC(), s.Users["guest"]
	do := func(c state.Command) func() { return func() { s.Do(c) } }
	for _, change := range []struct {
		name       string
		make       func()
		wakesGuest bool
	}{
		{"edit", func() { s.Edit(app, func(c *spec.Spec) { c.Description = "new" }) }, true},
		{"start", func() { s.Report(app, state.Running) }, true},
		{"log line", func() { s.WriteLog(app, "line") }, false},
		{"blocked destination", func() { s.block(app, blockedLookup) }, false},
		{"visit", do(&state.AppsAccessed{Accesses: []state.Access{{Container: app, User: "owner", Last: now}}}), false},
		{"favorite", do(&state.FavouriteSet{Container: app, User: s.Users["owner"], Favourite: true}), false},
		{"stop", do(&state.ActionRequested{Container: app, Action: state.Stop, Time: now}), true},
		{"report", func() { s.Report(app, state.Exited) }, true},
		{"volume", func() { s.Volume("data") }, true},
		{"new project", func() { s.addProject(state.TypeProject, category, "owner") }, false},
		{"renamed project", do(&state.ProjectChanged{ID: s.Project, Title: new("Rats")}), true},
		{"role", do(&state.RoleRemoved{Project: s.Project, User: s.Users["contributor"]}), false},
		{"groups", do(&state.GroupRolesSet{User: guest, Roles: []state.GroupRole{{Project: category,
			Role: state.Finder}}}), true},
		{"edit in a project that the guest only finds", func() { s.addContainer(s.hidden(category, related)) }, false},
		{"new user", func() { s.User("newcomer", false) }, false},
		{"login", func() { s.Login(s.Users["owner"]) }, false},
		{"logout", do(&state.SessionsClosed{User: s.Users["owner"]}), false},
		{"node report", do(&state.NodeRegistered{Node: state.Node{ID: managertest.Host, Name: "docker-1", CPUs: 8}}),
			false},
	} {
		change.make()
		for name, p := range probes {
			woken, _ := p.Step()
			require.False(t, woken, "%s woke %s", change.name, name)
		}
		require.Empty(t, account, change.name)
		woken, _ := related["guest /follow/apps/"].Step()
		require.Equal(t, change.wakesGuest, woken, change.name)
	}
}

// hidden creates a project of the owner, and lets the probes take note of it.
func (s *testSite) hidden(category string, probes map[string]*webui.Probe) string {
	project := s.addProject(state.TypeProject, category, "owner")
	for _, p := range probes {
		p.Step()
	}
	return project
}

func TestWatch_FiresWhenThePageChanges(t *testing.T) {
	for seed := range *wakeSeeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newWorld(newSite(t), seed)
			pages := pagesOf(w.categories[0], w.projects[0], w.containers[0])
			probes := w.probes("root", "/follow/", "/follow/containerlist/", "/follow/project/"+w.categories[0],
				"/follow/kioscadmin/overview/volumes", "/follow/kioscadmin/overview/topology",
				"/follow/kioscadmin/node/detail/"+managertest.Host)
			for _, user := range w.users {
				maps.Copy(probes, w.probes(user, pages...))
			}
			changes, shown := w.changes(), 0
			for range 6 {
				for _, i := range w.Perm(len(changes)) {
					c := changes[i]()
					if _, err := w.Propose(t.Context(), c); err != nil {
						continue
					}
					w.checkCachedAccess(c)
					for name, p := range probes {
						if woken, change := p.Step(); change != "" {
							require.True(t, woken, "%T %+[1]v did not wake %s, which shows: %s", c, name, change)
							shown++
						}
					}
				}
			}
			require.Greater(t, shown, 100, "too few changes were visible")
		})
	}
}

// world is a small site that changes at random.
type world struct {
	*testSite
	*rand.Rand
	users, categories, projects, containers []string
	addresses                               int
}

func newWorld(s *testSite, seed uint64) *world {
	w := &world{testSite: s, Rand: rand.New(rand.NewPCG(seed, 0)), users: []string{"contributor", "outsider"}}
	top := s.addProject(state.TypeCategory, "", "owner")
	w.categories = []string{top, s.addProject(state.TypeCategory, top, "owner"),
		s.addProject(state.TypeCategory, "", "owner")}
	w.projects = []string{s.Project, s.addProject(state.TypeProject, w.categories[1], "owner"),
		s.addProject(state.TypeProject, w.categories[2], "owner")}
	for _, project := range w.projects {
		w.containers = append(w.containers, s.addContainer(project))
	}
	s.Report(w.containers[0], state.Running)
	s.Report(w.containers[1], state.Running)
	return w
}

// checkCachedAccess compares the proxy's cached decisions with new ones, which a new client address forces.
func (w *world) checkCachedAccess(after state.Command) {
	w.addresses++
	for _, user := range w.users {
		for _, id := range w.containers {
			cached, cachedErr := w.Service.Apps.OpenApp(w.Sessions[user], "", id, "2001:db8::")
			fresh, err := w.Service.Apps.OpenApp(w.Sessions[user], "", id, fmt.Sprintf("2001:db8::%x", w.addresses))
			require.Equal(w.T, err, cachedErr, "after %T %+[1]v", after)
			require.Equal(w.T, fresh, cached, "after %T %+[1]v", after)
		}
	}
}

func pick[T any](w *world, from ...T) T { return from[w.IntN(len(from))] }

// changes returns a generator for each kind of command. The state rejects some of the commands.
func (w *world) changes() []func() state.Command {
	type command = state.Command
	text := func() string { return fmt.Sprint("text-", w.Uint32()) }
	coin := func() bool { return w.IntN(2) == 0 }
	user := func() string { return w.Users[pick(w, w.users...)] }
	project := func() string { return pick(w, w.projects...) }
	place := func() string { return pick(w, slices.Concat(w.projects, w.categories)...) }
	parent := func() string { return pick(w, append([]string{""}, w.categories...)...) }
	role := func() state.Role { return pick(w, state.Contributor, state.Guest, state.Viewer, state.Finder) }
	app := func() state.Workload {
		c, _ := w.Read(pick(w, w.containers...))
		return c
	}
	now := func() time.Time { return time.Now().UTC() }
	report := func() command {
		c := app()
		_, _ = w.Propose(w.T.Context(), &state.ContainerPlaced{Container: c.ID, Generation: c.Status().Generation,
			Node: managertest.Host}) // is rejected unless a start is pending
		return &state.ContainerReported{Container: c.ID, Node: managertest.Host, Generation: c.Status().Generation,
			Seq: c.Instance.ReportSeq + 1, Done: true, State: pick(w, state.Running, state.Exited),
			DockerID: managertest.DockerID, Time: now()}
	}
	return []func() command{
		report, report,
		func() command { return &state.RoleAssigned{Project: place(), User: user(), Role: role()} },
		func() command { return &state.RoleRemoved{Project: place(), User: user()} },
		func() command {
			return &state.GroupRolesSet{User: user(), Roles: []state.GroupRole{{Project: place(), Role: role()}},
				Superuser: w.IntN(6) == 0}
		},
		func() command { return &state.UserChanged{ID: user(), Superuser: new(w.IntN(4) == 0)} },
		func() command { return &state.ProjectChanged{ID: place(), Title: new(text())} },
		func() command { return &state.ProjectChanged{ID: place(), Description: new(text())} },
		func() command { return &state.ProjectChanged{ID: place(), Parent: new(parent())} },
		func() command { return &state.ProjectChanged{ID: project(), Archived: new(coin())} },
		func() command {
			return &state.ProjectChanged{ID: project(), PublicAccess: new(pick(w, "", state.Guest, state.Viewer))}
		},
		func() command {
			return &state.ProjectChanged{ID: project(), Access: &state.ProjectAccess{Blocked: w.IntN(4) == 0}}
		},
		func() command {
			w.projects = append(w.projects[:3], uuid.NewString())
			return &state.ProjectCreated{Owner: w.Users["owner"],
				Project: state.Project{ID: w.projects[3], Title: text(), Type: state.TypeProject, Parent: parent()}}
		},
		func() command { return &state.ProjectDeleted{ID: pick(w, w.projects[2:]...), At: now()} },
		func() command {
			c := state.FlatContainer{ID: uuid.NewString(), Project: project(), Spec: app().Container.Spec,
				CreatedAt: now()}
			c.Title, c.SecretKeys, c.Environment = text(), nil, nil
			w.containers = append(w.containers[:3], c.ID)
			return &state.ContainerCreated{Container: c}
		},
		func() command {
			c := app()
			c.Spec().Description, c.Spec().Volumes = text(), pick(w, nil,
				[]spec.VolumeMount{{Name: "data", Path: "/data"}})
			return &state.ContainerUpdated{Container: c.ID, Spec: *c.Spec(), Secrets: c.Container.Secrets,
				Seen: c.Container.ModifiedAt, Time: now()}
		},
		func() command {
			return &state.ActionRequested{Container: app().ID, Action: pick(w, state.Start, state.Stop), Time: now()}
		},
		func() command {
			return &state.ActionRequested{Container: pick(w, w.containers[2:]...), Action: state.Delete, Time: now()}
		},
		func() command {
			c := app()
			return &state.ContainerMoved{Container: c.ID, From: c.Project, To: project(), Time: now(),
				Arrival: state.Event{ID: uuid.NewString(), Time: now(), App: "containers", Name: "move", Description: "move",
					Status: state.EventOK}}
		},
		func() command { return &state.FavouriteSet{Container: app().ID, User: user(), Favourite: coin()} },
		func() command {
			visit := state.Access{Container: app().ID, User: pick(w, w.users...), First: now(), Last: now()}
			return &state.AppsAccessed{Accesses: []state.Access{visit}}
		},
		func() command {
			c := app()
			return &state.EgressBlocked{At: now(), Attempts: []state.BlockedAttempts{{Instance: c.ID, Project: c.Project,
				Node: managertest.Host, Destinations: []egress.Destination{{Host: text() + ".org", Protocol: egress.DNS}}}}}
		},
		func() command {
			return &state.EgressChanged{Project: project(), Policy: &egress.Policy{Restricted: w.IntN(4) > 0}}
		},
		func() command {
			return &state.QuotaSet{Project: project(), Quota: state.Quota{Running: new(w.Int64N(9))}}
		},
		func() command {
			return &state.ImageAllowListSet{Patterns: pick(w, nil, nil, []string{"example.org/*"})}
		},
		func() command {
			return &state.VolumesReported{Node: managertest.Host, At: now(),
				Present: []state.VolumeRef{{Project: project(), Name: pick(w, "data", "other")}}}
		},
		func() command {
			return &state.NodeHealthChanged{Node: managertest.Host, Health: pick(w, state.Ready, state.Down), At: now()}
		},
		func() command {
			return &state.NodeRegistered{Node: state.Node{ID: managertest.Host, Name: pick(w, "docker-1", "docker-2"),
				Version: "test", CPUs: 1 + w.IntN(8), MemoryBytes: 1 << (30 + w.IntN(4))}}
		},
	}
}

// The streams in this test would not be checked again before their deadline, unless a change woke them.
func TestStreams_EndWhenAccessIsRevoked(t *testing.T) {
	s := newSite(t)
	s.ui.Hurry(time.Hour, 100)
	category := s.addProject(state.TypeCategory, "", "root")
	s.Do(&state.ProjectChanged{ID: s.Project, Parent: &category})
	s.Do(&state.GroupRolesSet{User: s.Users["outsider"],
		Roles: []state.GroupRole{{Project: category, Role: state.Guest}}})
	app := s.Container("App")
	for _, revocation := range []struct {
		user, status string
		command      state.Command
	}{
		{"outsider", "403", &state.ProjectChanged{ID: s.Project, Parent: new("")}},
		{"guest", "403", &state.RoleRemoved{Project: s.Project, User: s.Users["guest"]}},
		{"contributor", "401", &state.UserChanged{ID: s.Users["contributor"], Active: new(false)}},
		{"owner", "403", &state.ProjectChanged{ID: s.Project, Access: &state.ProjectAccess{Blocked: true}}},
	} {
		f := s.follow(revocation.user, "/containers/ajax/events/"+app+"?log=false")
		f.until("state", "")
		s.Do(revocation.command)
		for name, data := f.next(); name != "deleted" && data != revocation.status; name, data = f.next() {
			require.NotEmpty(t, name, "the stream of %s", revocation.user)
		}
	}
}

func TestNetworkPage_FollowsBlockedDestinations(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	s.setEgress("none", false)
	_, next := s.followPage("owner", s.networkPath())
	s.block(app, blockedLookup)
	got := next("blocked", "pypi.example.org")
	require.Len(t, got.Parts, 1)
	require.NotContains(t, got.Parts["blocked"], "<form")
	require.Len(t, allowButtons(got.Parts["blocked"]), 1)
	require.NotContains(t, s.follow("guest", "/follow"+s.networkPath()).until("change", ""), "pypi.example.org")
}

func TestVolumePage_WakesWhenTheFinalSnapshotEnds(t *testing.T) {
	s, hosts := newVolumeSite(t)
	v := s.Volume("data")
	hosts.Put(managertest.Host, v, make([]byte, 2048))
	path := s.Project + "/" + v.Name
	require.Equal(t, 302, s.post("owner", "/volumes/snapshot/"+path).status)
	hosts.StallDeletions()
	require.Equal(t, 302, s.post("owner", "/volumes/delete/"+path).status)
	require.Contains(t, s.get("owner", "/volumes/detail/"+path).body, "has no final snapshot yet")
	var held []state.VolumeDeletion
	s.View(func(tx *state.Tx) (err error) {
		held, err = tx.HeldVolumeDeletions()
		return err
	})
	for _, p := range s.probes("owner", "/follow/volumes/detail/"+path) {
		s.Do(&state.VolumeDeletionReleased{Node: held[0].Node, ID: held[0].ID, Repository: held[0].Repository})
		woken, change := p.Step()
		require.NotEmpty(t, change)
		require.True(t, woken)
	}
}
