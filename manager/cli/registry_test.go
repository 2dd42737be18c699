package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRegistriesOnTheCommandLine(t *testing.T) {
	s := newSite(t)
	s.stdin = "se cret\n"
	require.Regexp(t, `^REGISTRY +USER +SET BY +SET AT\nregistry.example.org +robot +owner +20`,
		s.ok("registry", "set", "Mice", "registry.example.org", "robot"))
	listed := s.ok("registry", "ls", "Mice", "--json")
	require.Contains(t, listed, `"host": "registry.example.org"`)
	require.NotContains(t, listed, "cret")
	require.Equal(t, "REGISTRY  USER  SET BY  SET AT\n", s.ok("registry", "rm", "Mice", "registry.example.org"))
	s.refused(1, "registry", "rm", "Mice", "registry.example.org")
	s.refused(2, "registry", "set", "Mice", "registry.example.org", "robot", "password-as-an-argument")
	s.as("guest")
	require.Contains(t, s.refused(1, "registry", "ls", "Mice"), "Your role in this project does not allow this action.")
}
