package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMoved has people come by bookmarks of the original.
func TestMoved(t *testing.T) {
	s := newSite(t)
	c := s.Container("One")
	for from, to := range map[string]string{
		"/tokens/list":                         "/tokens/",
		"/project/invites/" + s.Project:        "/project/members/" + s.Project,
		"/project/members/create/" + s.Project: "/project/members/" + s.Project,
		"/project/remote/sites":                "/kioscadmin/overview/remote",
		"/timeline/site/all":                   "/timeline/site",
		"/containers/start/" + c:               "/containers/detail/" + c,
	} {
		got := s.get("root", from)
		require.Equal(t, http.StatusFound, got.status, from)
		require.Equal(t, to, got.header.Get("Location"), from)
		require.Equal(t, http.StatusOK, s.get("root", to).status, to)
	}
}
