package upstream_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	tasks "kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
)

// actor is who has a user's session.
func actor(s *managertest.Site, user string) auth.Actor {
	s.T.Helper()
	a, err := s.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

// targetSite takes its projects over from another one.
func targetSite(t *testing.T) *managertest.Site {
	return managertest.New(t, service.Config{
		Site:  service.Settings{Upstream: upstream.Settings{Target: true}},
		Tasks: noTasks{},
	})
}

// noTasks is a leader without any.
type noTasks struct{}

func (noTasks) Tasks(context.Context) ([]tasks.TaskStatus, error) { return nil, nil }
func (noTasks) RunNow(context.Context, auth.Actor, string, state.Event) (out tasks.TaskStatus, err error) {
	return out, errors.New("there is no such task")
}

func TestTargets_AreGivenWhatAdministratorsSay(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	root, sites := actor(s, "root"), s.Service.Upstream
	site, err := sites.AddTarget(t.Context(), root, client.RemoteSiteInput{Name: " clinic ",
		URL: "https://c.example.org/"})
	require.NoError(t, err)
	require.Equal(t, "clinic", site.Name)
	_, err = sites.AddTarget(t.Context(), root, client.RemoteSiteInput{Name: "clinic", URL: "no address"})
	require.Equal(t, fault.Invalid, fault.CodeOf(err))

	wants, _ := upstream.WantsOf("", "")
	projects := func() int {
		t.Helper()
		raw, err := sites.Answer(t.Context(), site.Secret, "10.0.0.1", wants)
		require.NoError(t, err)
		return strings.Count(string(raw), `"Mice"`)
	}
	give := func(level state.RemoteLevel, project string) error {
		_, err := sites.GiveProjects(t.Context(), root,
			"clinic", client.RemoteAccessInput{Projects: []string{project}, Level: string(level)})
		return err
	}
	require.Zero(t, projects(), "nothing at first")
	require.NoError(t, give(state.LevelReadRoles, "Mice"))
	require.Equal(t, 1, projects())
	require.Equal(t, fault.NotFound, fault.CodeOf(give(state.LevelReadRoles, "Rats")))
	view, given, err := sites.Target(root, site.ID)
	require.NoError(t, err)
	require.Equal(t, 1, view.Given)
	require.Empty(t, view.Secret)
	require.Equal(t, []client.RemoteProject{{ID: s.Project, FullTitle: "Mice", Level: "READ_ROLES"}}, given)

	require.NoError(t, sites.RemoveTarget(t.Context(), root, "clinic"))
	_, err = sites.Answer(t.Context(), site.Secret, "10.0.0.1", wants)
	require.ErrorIs(t, err, upstream.ErrUnknownSite)
	require.Equal(t, fault.NotFound, fault.CodeOf(sites.RemoveTarget(t.Context(), root, "clinic")))
	all, err := sites.Targets(root)
	require.NoError(t, err)
	require.Empty(t, all)
}

// TestTheUpstreamSite_KeepsItsSecret changes what administrators may of the site that projects come from.
func TestTheUpstreamSite_KeepsItsSecret(t *testing.T) {
	t.Parallel()
	s := targetSite(t)
	s.Fill()
	root, sites := actor(s, "root"), s.Service.Upstream
	_, err := sites.AddTarget(t.Context(), root, client.RemoteSiteInput{Name: "clinic", URL: "https://c.example.org"})
	require.Equal(t, fault.Conflict, fault.CodeOf(err), "a target site gives nothing to others")
	_, err = sites.Source()
	require.ErrorContains(t, err, "No upstream site is configured.")
	require.Equal(t, fault.NotFound, fault.CodeOf(sites.RemoveSource(t.Context(), root)))

	set := func(url, secret string) error {
		return sites.SetSource(t.Context(), root, client.UpstreamInput{Name: "SODAR", URL: url, Secret: secret})
	}
	const address = "https://sodar.example.org"
	require.ErrorContains(t, set("http://sodar.example.org", "a secret"), "highlighted fields", "it would be read on its way")
	require.Error(t, set(address, ""), "there is none to keep")
	require.Error(t, set(address, strings.Repeat("x", 2000)))
	require.NoError(t, set(address+"/", "a secret"))
	require.NoError(t, set(address, spec.Masked))
	source, err := sites.Source()
	require.NoError(t, err)
	require.Equal(t, upstream.Source{URL: address, Secret: "a secret"}, source)
	require.Error(t, set("https://elsewhere.example.org", ""), "another site doesn't get it")

	view, err := sites.Status(t.Context(), root)
	require.NoError(t, err)
	require.Equal(t, address, view.URL)
	require.NoError(t, sites.RemoveSource(t.Context(), root))
	_, err = sites.Source()
	require.Error(t, err)
}

func TestRemoteSites_AreForAdministrators(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	ctx, owner, sites := t.Context(), actor(s, "owner"), s.Service.Upstream
	before := s.Store().AppliedIndex()
	for name, call := range map[string]func() error{
		"Status":       func() error { _, err := sites.Status(ctx, owner); return err },
		"Sync":         func() error { _, err := sites.Sync(ctx, owner); return err },
		"SetSource":    func() error { return sites.SetSource(ctx, owner, client.UpstreamInput{}) },
		"RemoveSource": func() error { return sites.RemoveSource(ctx, owner) },
		"Release": func() error {
			_, err := sites.Release(ctx, owner, client.ReleaseInput{All: true})
			return err
		},
		"Targets":      func() error { _, err := sites.Targets(owner); return err },
		"Target":       func() error { _, _, err := sites.Target(owner, "clinic"); return err },
		"AddTarget":    func() error { _, err := sites.AddTarget(ctx, owner, client.RemoteSiteInput{}); return err },
		"RemoveTarget": func() error { return sites.RemoveTarget(ctx, owner, "clinic") },
		"GiveProjects": func() error {
			_, err := sites.GiveProjects(ctx, owner, "", client.RemoteAccessInput{})
			return err
		},
	} {
		require.ErrorIs(t, call(), auth.ErrNotAdmin, name)
	}
	require.Equal(t, before, s.Store().AppliedIndex())
}

// TestRelease_LetsProjectsBeChangedHere takes one over first.
func TestRelease_LetsProjectsBeChangedHere(t *testing.T) {
	t.Parallel()
	s := targetSite(t)
	s.Fill()
	root, sites := actor(s, "root"), s.Service.Upstream
	syncer := upstream.NewSyncer(upstream.SyncConfig{
		Node:    s.Node,
		Options: upstream.Options{DefaultAdmin: "root"},
		Logger:  slog.New(slog.DiscardHandler),
		Source:  func() (upstream.Source, error) { return upstream.Source{URL: usual().serve(t), Secret: secret}, nil },
	})
	_, err := syncer.Run(t.Context())
	require.NoError(t, err)
	release := func(in client.ReleaseInput) state.UpstreamTally {
		t.Helper()
		out, err := sites.Release(t.Context(), root, in)
		require.NoError(t, err)
		return out
	}
	_, err = sites.Release(t.Context(), root, client.ReleaseInput{Projects: []string{s.Project}})
	require.ErrorContains(t, err, "does not come from the upstream site")
	view, err := sites.Status(t.Context(), root)
	require.NoError(t, err)
	require.Equal(t, []int{1, 1, 3}, []int{view.Projects, view.Categories, view.Users})

	require.Equal(t, 1, release(client.ReleaseInput{Projects: []string{"Lab / Mice"}}).Projects.Changed)
	require.Equal(t, 1, release(client.ReleaseInput{All: true}).Projects.Changed)
	view, err = sites.Status(t.Context(), root)
	require.NoError(t, err)
	require.Equal(t, []int{0, 0, 0}, []int{view.Projects, view.Categories, view.Users})
}
