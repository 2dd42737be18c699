package deploy_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	env "kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/install"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/deploy"
)

func TestUpdatePackages_DeploysAnUnchangedFolder(t *testing.T) {
	s, _ := newBuildingSite(t)
	in := s.input("", "app.py", streamlit)
	_, c := s.deploy(in)
	update := in
	update.UpdatePackages = true
	var marks []string
	for range 2 {
		first, err := s.try(update)
		require.NoError(t, err)
		require.True(t, first.Changed && first.Starts)
		require.NotContains(t, append(marks, ""), first.Spec.PackagesUpdated)
		again, err := s.try(update)
		require.NoError(t, err)
		require.Equal(t, first.Number, again.Number, "a repeated request joins the first one")
		s.FinishActions()
		marks = append(marks, first.Spec.PackagesUpdated)
	}
	_, c = s.deploy(s.input("", "app.py", streamlit+"# changed"))
	require.Equal(t, marks[1], c.Spec.PackagesUpdated, "a change of the code updates nothing")

	static := s.input("title: Report", "index.html", "")
	s.deploy(static)
	static.UpdatePackages = true
	r, _ := s.deploy(static)
	require.False(t, r.Changed)
	require.Contains(t, joined(r.Warnings), "installs no packages")
}

func TestUpdatePackages_MovesOnlyAnUncustomizedApp(t *testing.T) {
	s, settings := newBuildingSite(t)
	const own = "entrypoint: nice\nenvironment: {OWN: kept}\n"
	_, built := s.deploy(s.input(own+"title: New", "app.py", streamlit))
	settings.Conda = ""
	stock, custom := s.input(own, "app.py", streamlit), s.input("title: Custom\ntag: 3.13-slim", "app.py", streamlit)
	s.deploy(stock)
	s.deploy(custom)
	settings.Conda = install.CondaAuto
	update := func(in deploy.Input) state.Container {
		in.Config, in.UpdatePackages = "", true
		r, err := s.try(in)
		require.NoError(t, err)
		s.FinishActions()
		c, _ := s.Read(r.Container)
		return c.Container
	}
	require.Equal(t, variant(built), variant(update(stock)))
	custom.Title = "Custom"
	c := update(custom)
	require.Equal(t, "python:3.13-slim", c.Spec.Image())
	require.NotEmpty(t, c.Spec.PackagesUpdated)
}

func TestVariant_Obstacles(t *testing.T) {
	for reason, obstruct := range map[string]func(site){
		"earlier release": func(s site) {
			s.Do(&state.NodeRegistered{Node: state.Node{ID: managertest.Host, Name: "docker-1", Role: state.AgentNode,
				Version: "a3110a68"}})
		},
		"is not allowed on this site": func(s site) {
			s.Do(&state.ImageAllowListSet{Patterns: []string{"docker.io/library/python:*"}})
		},
		"egress policy": func(s site) {
			s.Do(&state.EgressChanged{Project: s.Project, Policy: &egress.Policy{Restricted: true}})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			s, _ := newBuildingSite(t)
			obstruct(s)
			r, c := s.deploy(s.input("", "app.py", streamlit))
			require.Equal(t, "python:3.12-slim", c.Spec.Image())
			require.Contains(t, joined(r.Notes), reason)
		})
	}
}

func TestVariant_BelowLevel7(t *testing.T) {
	t.Parallel()
	s := site{managertest.New(t, service.Config{
		CannotBuild: (&install.Settings{Conda: install.CondaAuto}).CannotBuild,
	})}
	s.Level = state.ReleaseA3110a68
	s.Fill()
	in := s.input("", "app.py", streamlit)
	r, c := s.deploy(in)
	require.Equal(t, "python:3.12-slim", c.Spec.Image())
	require.Contains(t, joined(r.Notes), "earlier release")
	in.UpdatePackages = true
	require.Contains(t, s.refused(in), "requires the new version")
}

func TestPackages_BelongToTheirRevision(t *testing.T) {
	s, _ := newBuildingSite(t)
	var id string
	newer := managertest.PackageList("six", "2")
	newer.Notes = []env.Note{{Kind: env.ChangedVersions, Subjects: []string{"six"}}, {Kind: "unknown"}}
	for i, list := range []env.Frozen{managertest.PackageList("six", "1"), newer, newer} {
		r, err := s.try(s.input("", "app.py", streamlit+string(rune('a'+i))))
		require.NoError(t, err)
		id = r.Container
		pending, err := s.Service.Deploy.Packages(t.Context(), auth.Operator(), id, 0)
		require.NoError(t, err)
		require.False(t, pending.Recorded)
		s.FinishWithPackages(list)
	}
	for revision, want := range map[uint64][]any{1: {"1", 1}, 2: {"2", 1}, 3: {"2", 0}, 0: {"2", 0}} {
		list, err := s.Service.Deploy.Packages(t.Context(), auth.Operator(), id, revision)
		require.NoError(t, err)
		require.Equal(t, want, []any{list.Packages[0].Version, len(list.Warnings)}, revision)
	}
	_, err := s.Service.Deploy.Packages(t.Context(), auth.Operator(), id, 4)
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
}
