package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWatch(t *testing.T) {
	s := newSite(t)
	path := "/containers/api/watch/" + s.Container("App")
	require.JSONEq(t, `{"watching":true}`, s.as("owner").send("GET", path, "").body, "the owner has created it")
	require.JSONEq(t, `{"watching":false}`, s.as("guest").send("GET", path, "").body)

	for range 2 { // both are idempotent
		require.Equal(t, 204, s.as("guest").send("PUT", path, "").status)
		require.Equal(t, 204, s.as("owner").send("DELETE", path, "").status)
		require.JSONEq(t, `{"watching":true}`, s.as("guest").send("GET", path, "").body)
		require.JSONEq(t, `{"watching":false}`, s.as("owner").send("GET", path, "").body)
	}
}
