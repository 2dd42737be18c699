package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRegistryLogin_Flags(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.stdin = "\ufeffs3cret\r\n"
	shown := s.ok("container", "update", "App", "--registry-user", "robot", "--registry-password", "-")
	require.Regexp(t, `Registry user +robot\nRegistry password +<masked>\n`, shown)
	require.Equal(t, "robot:s3cret", s.RegistryLogin(id))

	s.stdin = s.ok("container", "show", "App", "--json")
	s.ok("container", "update", "App", "--from", "-")
	require.Equal(t, "robot:s3cret", s.RegistryLogin(id))
	require.Contains(t, s.refused(1, "container", "create", "Mice", "--from", "-", "--title", "Copy", "-e", "B=1"),
		"Enter the password of robot")

	s.ok("container", "update", "App", "--registry-password", "rotated")
	require.Equal(t, "robot:rotated", s.RegistryLogin(id))
	s.ok("container", "update", "App", "--registry-user", "")
	require.Empty(t, s.RegistryLogin(id))
}
