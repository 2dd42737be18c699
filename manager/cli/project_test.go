package cli_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestProjectNames(t *testing.T) {
	s := newSite(t)
	lab, twin := uuid.NewString(), uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: lab, Title: "Lab", Type: state.TypeCategory},
	})
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: twin, Title: "Mice", Type: state.TypeProject, Parent: lab},
	})
	require.Equal(t, "PROJECT     UUID      TYPE      MEMBERS  NOTES\n"+
		"Lab         "+lab[:8]+"  category  1        -\n"+
		"Lab / Mice  "+twin[:8]+"  project   1        -\n"+
		"Mice        "+s.Project[:8]+"  project   3        -\n", s.ok("project", "ls"))
	for _, name := range []string{"Lab / Mice", "Lab/Mice", twin, twin[:8]} {
		require.Contains(t, s.ok("project", "show", name), twin, name)
	}
	stderr := s.refused(1, "project", "show", "Mice")
	require.Contains(t, stderr, `kiosc: "Mice" matches more than one project`)
	require.Contains(t, stderr, "\n  "+twin+"  Lab / Mice")
	require.Contains(t, stderr, "\n  "+s.Project+"  Mice")
	require.Contains(t, s.refused(1, "project", "show", "Rats"), `project "Rats" not found`)
	require.Contains(t, s.ok("project", "show", twin, "--json"), `"full_title": "Lab / Mice"`)
	s.as("outsider")
	require.Equal(t, "[]\n", s.ok("project", "ls", "--json"))
}

func TestProjectsAreChanged(t *testing.T) {
	s := newSite(t)
	s.as("root")
	require.Regexp(t, `Project +Lab\n`, s.ok("project", "create", "Lab", "--category"))
	shown := s.ok("project", "create", "Rats", "--in", "Lab", "--owner", "owner", "--description", "About rats",
		"--public-access", "guest")
	require.Regexp(t, `Project +Lab / Rats\n`, shown)
	require.Regexp(t, `Description +About rats\n`, shown)
	require.Regexp(t, `Notes +everybody: guest\n`, shown)
	s.as("owner")
	shown = s.ok("project", "update", "Rats", "--title", "Old rats", "--archive", "--public-access", "none")
	require.Regexp(t, `Project +Lab / Old rats\n`, shown)
	require.Regexp(t, `Description +About rats\n`, shown, "what isn't given stays")
	require.Regexp(t, `Notes +archived\n`, shown)
	require.Regexp(t, `Notes +-\n`, s.ok("project", "update", "Old rats", "--archive=false"))
	s.refused(2, "project", "update", "Old rats")
	require.Contains(t, s.refused(1, "project", "create", "Mice"), "kiosc: ")
	require.Contains(t, s.refused(1, "project", "update", "Old rats", "--title", ""), "title: ")

	s.Container("App")
	require.Contains(t, s.refused(1, "project", "rm", "Mice"), "Mice isn't empty (apps: 1, small files: 0); "+
		"use --force to delete everything")
	require.Empty(t, s.ok("project", "rm", "Old rats"))
	s.ok("project", "rm", "Mice", "--force", "--wait")
	require.NotContains(t, s.ok("project", "ls"), "Mice")
}
