package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestAppWatch(t *testing.T) {
	s := newSite(t)
	watched, unwatched := s.Container("Atlas"), s.Container("Browser")
	s.as("contributor")
	require.Contains(t, s.ok("app", "watch", "Mice/Atlas"), "You watch this app")
	require.JSONEq(t, `{"watching":true}`, s.ok("app", "watch", "Mice/Browser", "--json"))
	require.Contains(t, s.ok("app", "unwatch", "Mice/Browser"), "You no longer watch this app.")

	s.Report(watched, state.Failed)
	s.Report(unwatched, state.Failed)
	notices := s.ok("notice", "ls")
	require.Contains(t, notices, "Atlas")
	require.NotContains(t, notices, "Browser")
}
