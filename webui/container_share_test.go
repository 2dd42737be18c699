package webui_test

import (
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/site"
)

// valueOf returns the value of the input with this ID.
func valueOf(t *testing.T, page, id string) string {
	t.Helper()
	found := regexp.MustCompile(`id="` + id + `" value="([^"]*)"`).FindStringSubmatch(page)
	require.NotNil(t, found, page)
	return html.UnescapeString(found[1])
}

// pathIn returns the path of the URL in the input with this ID.
func pathIn(t *testing.T, page, id string) string {
	t.Helper()
	return regexp.MustCompile(`^https?://[^/]*`).ReplaceAllString(valueOf(t, page, id), "")
}

func (s *testSite) activeLinks(container string) []sharing.LinkView {
	links, err := s.Service.Sharing.Links(auth.Operator(), container)
	require.NoError(s.T, err)
	return links
}

func TestShare_ShowsWhoHasAccessAndWhoCanEnableLinks(t *testing.T) {
	s := newSite(t)
	page := "/containers/share/" + s.Container("Atlas")
	const setting = `href="/kioscadmin/settings/KIOSC_SHARE_LINKS"`
	owner := s.get("owner", page).body
	for _, text := range []string{"project contributor", "project guest", "Add or invite members",
		"An administrator can enable them"} {
		require.Contains(t, owner, text)
	}
	require.NotContains(t, owner, setting)
	contributor := s.get("contributor", page).body
	require.Contains(t, contributor, "who can have them enabled")
	require.NotContains(t, contributor, "An administrator can enable them")
	require.NotContains(t, owner, "Create link")
	require.Contains(t, s.get("root", page).body, setting)
	require.NotContains(t, s.get("guest", page).body, "Add or invite members")
	require.Equal(t, http.StatusNotFound, s.get("outsider", page).status)
}

func TestShare_DialogNeedsTheTokenAndHasNone(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{ShareLinks: true}})
	page, token := "/containers/share/"+s.Container("Atlas"), auth.CSRFToken(s.Sessions["owner"])
	script := []string{"Accept", "application/json", "Sec-Fetch-Dest", "empty"}
	require.Equal(t, http.StatusForbidden, s.get("owner", page, script...).status)
	require.Equal(t, http.StatusForbidden, s.send("owner", "POST", page, url.Values{}, script...).status)

	got := s.send("owner", "POST", page, url.Values{"csrf_token": {token}}, script...)
	var dialog struct{ HTML string }
	require.NoError(t, json.Unmarshal([]byte(got.body), &dialog), got.body)
	require.Contains(t, dialog.HTML, "Create link")
	require.NotContains(t, dialog.HTML, token)
}

func TestShortURL_IsReadableAndSurvivesRenames(t *testing.T) {
	s := newSite(t)
	leads := func(path string) string {
		return s.get("guest", (&url.URL{Path: path}).EscapedPath()).header.Get("Location")
	}
	for title, words := range map[string]string{
		"Größen & Maße":    "groessen-masse-",
		"Café Łódź (2026)": "cafe-lodz-2026-",
		"Атлас почки":      "атлас-почки-",
		"🧬":                "",
	} {
		id := s.Container(title)
		short := pathIn(t, s.get("guest", "/containers/share/"+id).body, "short-url")
		require.Equal(t, "/apps/"+words+id[:8], short)
		for _, next := range []string{"Renamed " + id, "Again " + id} {
			c, _ := s.Read(id)
			c.Spec().Title = next
			s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
				Seen: c.Container.ModifiedAt, Time: time.Now().UTC()})
		}
		require.Equal(t, "/containers/proxy/lobby/"+id, leads("/apps/"+title), "the URL without an ID")
		s.Container(words + id[:8])
		require.Equal(t, "/containers/proxy/lobby/"+id, leads(short), "no title takes it over")
		require.NotContains(t, s.get("outsider", "/apps/"+id[:8]).header.Get("Location"), id)
	}
}

func TestShortURL_SurvivesAProjectRenameAndAMove(t *testing.T) {
	s := newSite(t)
	id, other := s.Container("Atlas"), uuid.NewString()
	short := pathIn(t, s.get("owner", "/containers/share/"+id).body, "short-url")
	s.Do(&state.ProjectChanged{ID: s.Project, Title: new("Voles")})
	require.Equal(t, "/containers/proxy/lobby/"+id, s.get("owner", short).header.Get("Location"))
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"],
		Project: state.Project{ID: other, Title: "Rats", Type: state.TypeProject}})
	require.Equal(t, http.StatusFound, s.post("owner", "/containers/move/"+id, "project", other).status)
	require.Equal(t, "/containers/proxy/lobby/"+id, s.get("owner", short).header.Get("Location"))
	require.NotContains(t, s.get("guest", short).header.Get("Location"), id, "only members of the new project")
}

func TestLinks_CreateExtendAndRevoke(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{ShareLinks: true, MaxLinkDays: 365}})
	id := s.Running("Atlas")
	create := func(days string) answer {
		return s.post("owner", "/containers/links/create/"+id, "label", "Journal", "days", days, "review", "true",
			"terms", "Tell nobody.")
	}
	refused := create("366")
	require.Equal(t, http.StatusBadRequest, refused.status)
	require.Contains(t, refused.body, "An administrator can raise this limit")
	require.Contains(t, refused.body, "Tell nobody.")
	link := pathIn(t, create("7").body, "secret")
	require.Contains(t, s.get("contributor", "/containers/detail/"+id).body, "Reviewers cannot start a stopped app")
	require.Contains(t, s.get("contributor", "/containers/"+s.Project).body, "Some apps in this list have active links")

	of := id + "/" + s.activeLinks(id)[0].ID
	for days, why := range map[string]string{"3": "already valid for longer", "366": "from 1 to 365", "x": "from 1 to"} {
		got := s.post("owner", "/containers/links/extend/"+of, "days", days)
		require.Equal(t, http.StatusBadRequest, got.status, days)
		require.Contains(t, got.body, why)
	}
	require.Equal(t, http.StatusFound, s.post("owner", "/containers/links/extend/"+of, "days", "365").status)
	require.WithinDuration(t, time.Now().AddDate(0, 0, 365), s.activeLinks(id)[0].ExpiresAt, time.Minute)
	require.Contains(t, s.get("", link).body, "The app itself can record when you use it")
	require.Contains(t, s.get("owner", "/timeline/"+s.Project).body, "extend the link")

	require.Equal(t, http.StatusFound, s.post("owner", "/containers/links/revoke/"+of).status)
	require.Equal(t, http.StatusNotFound, s.get("", link).status)
	require.Equal(t, http.StatusNotFound, s.post("owner", "/containers/links/extend/"+of, "days", "30").status)
	require.NotContains(t, s.get("contributor", "/containers/detail/"+id).body, "Reviewers cannot start")
}

// TestReview_BookmarkNeverLeadsToABrandedPage uses a browser without any cookie.
func TestReview_BookmarkNeverLeadsToABrandedPage(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{ShareLinks: true,
		Branding: site.Branding{Name: "Curie Institute", LoginText: "Welcome to Curie"}}})
	id, other := s.Running("Atlas"), s.Running("Other")
	s.post("owner", "/containers/links/create/"+id, "label", "Journal", "days", "7", "review", "true")
	login := func(app string) string { return s.get("", "/containers/proxy/lobby/"+app).header.Get("Location") }
	check := func() {
		ended := s.get("", login(id)).body
		href := regexp.MustCompile(`href="(/login/[^"]*)"`).FindStringSubmatch(ended)
		require.NotNil(t, href, ended)
		form := s.get("", html.UnescapeString(href[1])).body
		require.Contains(t, form, `name="password"`)
		wrong := s.post("", "/login/", "username", "nobody", "password", "x", "next", "/containers/proxy/"+id+"/")
		require.Equal(t, http.StatusUnauthorized, wrong.status)
		failed := s.get("", "/containers/proxy/lobby/"+id, "Sec-Fetch-Dest", "iframe").body
		href = regexp.MustCompile(`href="(/manual/login[^"]*)"`).FindStringSubmatch(form)
		require.NotNil(t, href, form)
		help := s.get("", html.UnescapeString(href[1]))
		require.Equal(t, http.StatusOK, help.status)
		require.NotContains(t, ended+form+wrong.body+failed+help.body, "Curie")
	}
	check()
	s.post("owner", "/containers/links/revoke/"+id+"/"+s.activeLinks(id)[0].ID)
	require.Empty(t, s.activeLinks(id))
	check()
	require.Contains(t, s.get("", login(other)).body, "Welcome to Curie", "other apps keep the site's login page")
}
