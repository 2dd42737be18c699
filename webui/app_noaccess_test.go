package webui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestNoAccess_HidesWhatExists(t *testing.T) {
	s := newSite(t)
	app, missing := s.Container("Atlas"), uuid.NewString()
	version := s.Publish(s.Publishable(s.Project, "Paper"), "v1")
	for path, id := range map[string]string{
		"/apps/atlas-ID":             app[:8],
		"/apps/ID/chapter.html":      app[:8],
		"/containers/detail/ID":      app,
		"/containers/logs/ID":        app,
		"/containers/proxy/lobby/ID": app,
		"/v/ID/":                     version,
		"/project/ID":                s.Project,
		"/containers/ID":             s.Project,
	} {
		other := missing[:len(id)]
		hidden := s.get("outsider", strings.Replace(path, "ID", id, 1))
		absent := s.get("outsider", strings.Replace(path, "ID", other, 1))
		require.Equal(t, []int{404, 404}, []int{hidden.status, absent.status}, path)
		require.Contains(t, hidden.body, "does not exist, or you have no access.", path)
		require.Contains(t, hidden.body, "Request access", path)
		require.Equal(t, absent.body, strings.ReplaceAll(hidden.body, id, other), path)
	}
	require.NotContains(t, s.get("guest", "/v/"+app+"/").body, "Request access", "the guest has access")
	require.NotContains(t, s.get("outsider", "/nowhere").body, "Request access")
	require.NotContains(t, s.get("outsider", "/containers/detail/"+app, "Accept", "application/json").body, "csrf")

	hidden := s.post("outsider", "/access/request", "app", app)
	absent := s.post("outsider", "/access/request", "app", missing)
	require.Equal(t, http.StatusFound, hidden.status)
	require.Equal(t, absent.header.Get("Location"), hidden.header.Get("Location"))
	require.Equal(t, absent.body, hidden.body)
	require.NotContains(t, s.get("outsider", "/notices/").body, "Mice")
}

func TestAccessRequest_ApprovedInOneStep(t *testing.T) {
	for _, name := range []string{"id", "short URL", "title"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			app, members := s.Container("Kidney Atlas"), "/project/members/"+s.Project
			target := map[string]string{"id": app, "short URL": "old-title-" + app[:8], "title": "kidney-atlas"}[name]
			long := strings.Repeat("x", state.MaxAccessMessage+1)
			refused := s.post("outsider", "/access/request", "app", target, "message", long)
			require.Equal(t, http.StatusBadRequest, refused.status)
			require.Contains(t, refused.body, long)
			s.post("outsider", "/access/request", "app", target, "message", "For <the> review")

			require.Contains(t, s.get("owner", "/notices/").body, "outsider requests access to Kidney Atlas in Mice.")
			require.Contains(t, s.get("owner", members).body, "For &lt;the&gt; review")
			require.Contains(t, s.get("owner", "/timeline/"+s.Project).body, "request access to")
			for _, page := range []string{members, "/notices/", "/timeline/" + s.Project} {
				require.NotContains(t, s.get("contributor", page).body, "outsider", page)
			}

			approve, lobby := "/project/members/approve/"+s.Project, "/containers/proxy/lobby/"+app
			s.get("owner", approve+"?user="+s.Users["outsider"])
			require.Equal(t, http.StatusNotFound, s.get("outsider", lobby).status, "a GET approves nothing")
			require.Equal(t, http.StatusFound, s.post("owner", approve, "user", s.Users["outsider"]).status)
			require.Contains(t, s.get("outsider", "/notices/").body, `href="`+lobby+`"`)
			settings := "/notices/mails/" + s.Project
			require.NotContains(t, s.get("outsider", "/notices/").body, settings, "a guest cannot open them")
			require.Contains(t, s.get("owner", "/notices/").body, settings)
			require.Equal(t, http.StatusOK, s.get("outsider", "/containers/detail/"+app).status)
			require.NotContains(t, s.get("owner", members).body, "Access requests")
		})
	}
}
