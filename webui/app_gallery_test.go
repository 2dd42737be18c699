package webui_test

import (
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

var tileOf = regexp.MustCompile(`(?s)<li data-row="([^"]*)".*?</li>`)

// tilesOn are the apps on a page of the gallery in order, and the HTML of each.
func tilesOn(body string) (ids []string, html map[string]string) {
	html = make(map[string]string)
	for _, m := range tileOf.FindAllStringSubmatch(body, -1) {
		ids, html[m[1]] = append(ids, m[1]), m[0]
	}
	return ids, html
}

func TestTheGalleryHasFavouritesFirst(t *testing.T) {
	s := newSite(t)
	app10, app2, used := s.Container("App 10"), s.Container("app 2"), s.Running("Used")
	now := time.Now().UTC()
	s.Do(&state.AppsAccessed{Accesses: []state.Access{{Container: used, User: "guest", First: now, Last: now}}})
	order := func(user string) []string {
		ids, _ := tilesOn(s.get(user, "/apps/").body)
		return ids
	}
	require.Equal(t, []string{used, app2, app10}, order("guest"), "the last used, then by title")
	require.Equal(t, []string{app2, app10, used}, order("owner"))

	require.Equal(t, "/apps/", s.post("guest", "/apps/favourite/"+app10, "favourite", "true").header.Get("Location"))
	require.Equal(t, []string{app10, used, app2}, order("guest"))
	require.Equal(t, []string{app2, app10, used}, order("owner"), "favourites are one's own")
	require.Equal(t, http.StatusNoContent, s.send("guest", http.MethodPost, "/apps/favourite/"+app10,
		url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["guest"])}}, "Accept", "application/json").status)
	require.Equal(t, []string{used, app2, app10}, order("guest"))
	require.Equal(t, http.StatusNotFound, s.post("outsider", "/apps/favourite/"+app10, "favourite", "true").status)
	require.Empty(t, order("outsider"))
}

func TestTheGalleryTellsHowEachAppIs(t *testing.T) {
	s := newSite(t)
	running, idle, own, begun := s.Running("Running"), s.Container("Idle"), s.Container("Own"), s.Container("Begun")
	s.OwnInstance(own, "guest")
	s.Do(&state.ActionRequested{Container: begun, Action: state.Start, User: "owner", Time: time.Now().UTC()})
	_, tiles := tilesOn(s.get("guest", "/apps/").body)
	require.Len(t, tiles, 4)
	require.Contains(t, tiles[running], `href="/containers/proxy/`+running+`/app/"`)
	require.Contains(t, tiles[idle], `href="/containers/proxy/lobby/`+idle+`"`)
	require.Contains(t, tiles[idle], "not started")
	require.Contains(t, tiles[own], `href="/containers/proxy/`+own+`/app/"`, "an own instance has its app's address")
	require.Contains(t, tiles[begun], "starting 50 %")
	_, tiles = tilesOn(s.get("owner", "/apps/").body)
	require.Contains(t, tiles[own], `href="/containers/proxy/lobby/`+own+`"`, "the instance is somebody else's")
}

func TestWhoOnlyOpensAppsComesToTheGallery(t *testing.T) {
	s := newSite(t)
	require.Equal(t, "/apps/", s.get("guest", "/").header.Get("Location"))
	require.Contains(t, s.get("guest", "/project/").body, "Mice")
	for _, user := range []string{"owner", "contributor", "outsider", "root"} {
		require.Equal(t, http.StatusOK, s.get(user, "/").status, user)
	}
}

func TestALongGalleryHasPages(t *testing.T) {
	s := newSite(t)
	s.Containers(205)
	body := s.get("guest", "/apps/").body
	first, _ := tilesOn(body)
	second, _ := tilesOn(s.get("guest", next(body, "next")).body)
	require.Len(t, first, 200)
	require.Len(t, second, 5)
	found, _ := tilesOn(s.get("guest", "/apps/?find=20+app").body)
	require.Len(t, found, 7) // 020, 120 and 200 to 204
	require.Contains(t, s.get("guest", "/apps/?find=nothing").body, "Nothing matches the filter.")
}
