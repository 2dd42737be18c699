package webui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

func TestLists_FilterByState(t *testing.T) {
	s := newSite(t)
	ids := map[string]string{"running": s.Running("One"), "stopped": s.Running("Two"), "failed": s.Container("Three")}
	_, err := s.Service.Apps.Act(t.Context(), auth.Operator(), ids["stopped"], state.Stop)
	require.NoError(t, err)
	s.Report(ids["stopped"], state.Exited)
	s.Report(ids["failed"], state.Failed)
	for _, page := range []string{"/apps/", "/containers/" + s.Project, "/containerlist/"} {
		for filter, id := range ids {
			body := s.get("owner", page+"?state="+filter).body
			require.Equal(t, 1, strings.Count(body, "data-row="), page+filter)
			require.Contains(t, body, `data-row="`+id)
		}
		require.Equal(t, 3, strings.Count(s.get("owner", page+"?state=unknown").body, "data-row="), page)
		require.Contains(t, s.get("owner", page+"?state=failed&find=One").body, "Clear filter", page)
	}
}

func TestGallery_RemembersTheView(t *testing.T) {
	s := newSite(t)
	s.Container("Atlas")
	require.Contains(t, s.get("guest", "/apps/").body, `class="tile"`)
	chosen := s.get("guest", "/apps/?view=table")
	require.Contains(t, chosen.body, "<table")
	cookie, _, _ := strings.Cut(chosen.header.Get("Set-Cookie"), ";")
	cookie += "; kiosc_session=" + s.Sessions["guest"]

	again := s.get("guest", "/apps/", "Cookie", cookie).body
	require.Contains(t, again, "<table")
	require.Contains(t, again, `data-follow="/follow/apps/?view=table"`, "live updates send rows too")
	require.Contains(t, s.get("guest", "/apps/?view=tiles", "Cookie", cookie).body, `class="tile"`)

	cookie = strings.Replace(cookie, "=table", "=tiles", 1)
	require.Contains(t, s.get("guest", "/containers/"+s.Project, "Cookie", cookie).body, `class="tile"`)
}

func TestAppList_HasTheSameAppsInBothViews(t *testing.T) {
	s := newSite(t)
	ids := s.Containers(14)
	favourite := ids[13]
	s.post("owner", "/apps/favourite/"+favourite, "favourite", "true")
	for _, list := range []string{"/apps/", "/containerlist/", "/containers/" + s.Project} {
		tiles, table := s.get("owner", list+"?view=tiles").body, s.get("owner", list+"?view=table").body
		order, _ := tilesOn(tiles)
		require.Len(t, order, 14, list)
		require.Equal(t, favourite, order[0], list)
		require.Equal(t, order, rows(table), list)
		require.Contains(t, tiles, `href="`+list+`?view=table"`)
		require.Contains(t, tiles, `name="view" value="tiles"`, "the text filter keeps the view")
		require.Contains(t, table, `action="/containers/bulk"`, list)
		require.Equal(t, 1, strings.Count(table, `name="favourite" value="false"`), list)
	}

	overview := s.get("owner", "/project/"+s.Project).body
	first, _ := tilesOn(overview)
	require.Len(t, first, 12)
	require.Contains(t, overview, `href="/containers/`+s.Project+`">View all apps`)
	moved := s.get("owner", "/project/"+s.Project+"?state=failed&view=table")
	require.Equal(t, http.StatusFound, moved.status)
	require.Equal(t, "/containers/"+s.Project+"?state=failed&view=table", moved.header.Get("Location"))
}
