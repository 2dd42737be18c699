package webui_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

func TestPagesSpeakTheVisitorsLanguage(t *testing.T) {
	s := newSite(t)
	german := []string{"Accept-Language", "de-DE,de;q=0.9,en;q=0.8"}

	login := s.get("", "/login/", german...).body
	require.Contains(t, login, `<html lang="de">`)
	require.Contains(t, login, `<h1>Anmelden</h1>`)
	require.Contains(t, s.get("", "/login/").body, `<html lang="en">`)
	require.Contains(t, s.get("owner", "/nowhere/", german...).body, "Nicht gefunden")

	// The account's setting counts more than the browser's.
	require.Equal(t, 302, s.post("owner", "/account/language", "language", "en").status)
	require.Contains(t, s.get("owner", "/account/", german...).body, `<html lang="en">`)
	require.Equal(t, 302, s.post("owner", "/account/language", "language", "de").status)
	require.Contains(t, s.get("owner", "/account/").body, `<h1>Konto</h1>`)
	require.Equal(t, 400, s.post("owner", "/account/language", "language", "xx").status)

	// Names stay, also where they are words of Kiosc's.
	id := s.Container("Containers")
	list := s.get("owner", "/containers/"+s.Project).body
	require.Contains(t, list, `App erstellen`)
	require.Contains(t, list, `href="/containers/detail/`+id+`">Containers</a>`)
	page := s.get("owner", "/containers/detail/"+id).body
	require.Contains(t, page, `<h1>Containers</h1>`)
	require.Contains(t, page, `<a href="/project/">Projekte</a>`)

	// So does what Go code makes.
	require.Contains(t, s.get("owner", "/containers/settings/"+id).body, "Gemeinsam für alle Benutzer")
	require.Contains(t, s.get("owner", "/project/members/"+s.Project).body, "Eigentümer")
	refused := s.post("owner", "/containers/create/"+s.Project, "title", "")
	require.Equal(t, 400, refused.status)
	require.Contains(t, refused.body, "Füllen Sie dieses Feld aus.")
	require.Contains(t, s.get("root", "/kioscadmin/overview", german...).body, "Der Docker-Host docker-1: ")
}

// textsOn are what people see or hear of a page, but what is for machines, or was written by an app.
func textsOn(t *testing.T, page string) (all []string) {
	t.Helper()
	root, err := html.Parse(strings.NewReader(page))
	require.NoError(t, err)
	var read func(n *html.Node)
	read = func(n *html.Node) {
		if slices.Contains([]string{"code", "pre", "time", "script", "textarea", "datalist"}, n.Data) {
			return
		}
		if n.Type == html.TextNode {
			all = append(all, strings.TrimSpace(n.Data))
		}
		for _, a := range n.Attr {
			if slices.Contains([]string{"title", "aria-label", "placeholder", "alt"}, a.Key) {
				all = append(all, a.Val)
			}
		}
		for child := range n.ChildNodes() {
			read(child)
		}
	}
	read(root)
	return all
}

// sameInGerman are the texts that German has from English, by the catalogues, and names that are on the test's pages.
func sameInGerman(t *testing.T) (same []string) {
	t.Helper()
	files, err := filepath.Glob("../manager/locale/de/*.json")
	require.NoError(t, err)
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		var texts map[string]string
		require.NoError(t, json.Unmarshal(raw, &texts))
		for english, german := range texts {
			if english == german {
				same = append(same, english)
			}
		}
	}
	same = append(same, "Images – Kiosc", "Apps – Administration – Kiosc", "kiosc.invalid/static:1")
	same = append(same, "Shiny", "JupyterLab", "RStudio", "Streamlit", "Dash", "CELLxGENE", "Jupyter",
		"Shiny for Python", "Static site", "[console]", "Flask", "FastAPI", "Gradio", "Panel", "Voila", "marimo",
		"Plumber", "R Markdown with Shiny", "Quarto with Shiny")
	return append(same, strings.Split("Kiosc test|Apps – Kiosc|Mice|Mice – Kiosc|in Mice|About <i>mice</i>|3 – Kiosc|"+
		"root|owner|contributor|guest|outsider|docker-1|m1|gpu=true|nginx:latest|app/|B|d0c4e7|sha256:1234|"+
		"UTC|CPU|HTTP|HTTPS|ID|English|Deutsch|OK|INFO|LOCAL|0 B|50 MiB|"+
		"postgres|kiosc-known|kiosc-orphan|kiosc-other|kiosc-agent|kiosc-net|bridge|a, b|data|check|sync|"+
		"Logo|data – Kiosc|Mice /|Images – Kiosc|Volumes – Administration – Kiosc|"+
		"Backups – Administration – Kiosc|docker-1 – Administration – Kiosc|guest – Administration – Kiosc|"+
		"Compares <all>.|3 of 3 Docker hosts|The other site does not answer.|Apps can reach the ports of this host.|"+
		"Docker host docker-1: Apps can reach the ports of this host.", "|")...)
}

// TestGermanPagesHaveNoEnglish compares what pages say in both languages: what is the same has to be known as that.
func TestGermanPagesHaveNoEnglish(t *testing.T) {
	s := newSite(t)
	fresh, running, failed := s.Container("1"), s.Container("2"), s.Container("3")
	s.Report(running, state.Running)
	s.Report(failed, state.Failed)
	s.Volume("data")
	published := s.Publishable(s.Project, "4")
	app, _ := s.Read(published)
	version := uuid.NewString()
	s.Do(&state.VersionPublished{ID: version, Project: s.Project, Spec: *app.Spec(),
		Version: state.Version{Of: published, Name: "1"}})
	s.cluster.hosts = []site.NodeStatus{{ID: hostID, Name: "docker-1", Role: "agent", Health: "ready"}}
	s.setEgress("example.org:443", true)
	s.block(running, blockedLookup, blockedAddress, blockedProtected, blockedWord)
	same := append(sameInGerman(t), "TCP")
	for _, path := range []string{"/project/", "/apps/", "/project/PROJECT", "/project/members/PROJECT",
		"/project/members/transfer/PROJECT", "/project/update/PROJECT", "/project/delete/PROJECT", "/project/create",
		"/project/invites/create/PROJECT", "/containers/PROJECT", "/containers/create/PROJECT",
		"/containers/create/PROJECT?blank=true", "/containers/deploy/PROJECT",
		"/containers/update/" + fresh, "/containers/detail/" + fresh, "/containers/detail/" + running,
		"/containers/logs/" + fresh, "/containers/settings/" + fresh, "/containers/volumes/" + fresh,
		"/containers/statistics/" + published, "/kioscadmin/overview/statistics?unused=true",
		"/containers/instances/" + fresh, "/containers/packages/" + fresh, "/containers/diff/" + fresh,
		"/containers/detail/" + failed, "/containers/history/" + fresh, "/containers/delete/" + fresh,
		"/containers/proxy/lobby/" + failed, "/containers/share/" + fresh, "/containers/links/create/" + fresh,
		"/containers/picture/" + fresh, "/containers/registries/PROJECT", "/containers/images/PROJECT",
		"/containers/versions/" + fresh, "/containers/versions/" + published, "/containers/publish/" + published,
		"/containers/published/PROJECT", "/containers/detail/" + version, "/containers/share/" + version,
		"/containers/withdraw/" + version, "/containers/public/" + version, "/kioscadmin/overview/public-versions",
		"/containertemplates/site",
		"/containertemplates/project/PROJECT", "/containertemplates/site/create", "/files/PROJECT",
		"/timeline/PROJECT", "/account/", "/tokens/", "/tokens/create", "/notices/", "/notices/mails",
		"/containers/import/PROJECT", "/containers/export/" + s.Publish(s.Publishable(s.Project, "5"), "1"),
		"/notices/mails/PROJECT", "/search/?q=nginx", "/containerlist/", "/logout/", "/nowhere/",
		"/apps/nowhere", "/kioscadmin/checks/accept/single-manager",
		"/kioscadmin/overview", "/kioscadmin/overview/users", "/kioscadmin/overview/containers",
		"/kioscadmin/overview/not-in-kiosc", "/kioscadmin/overview/docker", "/kioscadmin/overview/nodes",
		"/kioscadmin/overview/topology", "/kioscadmin/overview/quotas", "/kioscadmin/overview/images",
		"/kioscadmin/overview/data-mounts", "/kioscadmin/overview/announcements", "/kioscadmin/overview/settings",
		"/kioscadmin/overview/tasks", "/kioscadmin/overview/remote", "/timeline/site",
		"/volumes/", "/volumes/project/PROJECT", "/volumes/detail/PROJECT/data", "/volumes/import/PROJECT/data",
		"/volumes/files/PROJECT/data",
		"/operations/project/PROJECT", "/kioscadmin/overview/operations?all=true",
		"/project/network/PROJECT", "/kioscadmin/overview/network",
		"/kioscadmin/overview/volumes", "/kioscadmin/overview/backups", hostPage,
		"/kioscadmin/users/detail/" + s.Users["guest"],
		"/kioscadmin/data-mounts/create", "/kioscadmin/users/create", "/kioscadmin/quota/site"} {
		path = strings.Replace(path, "PROJECT", s.Project, 1)
		english := textsOn(t, s.get("root", path).body)
		for _, text := range textsOn(t, s.get("root", path, "Accept-Language", "de").body) {
			if uuid.Validate(text) != nil && strings.ContainsFunc(text, unicode.IsLetter) &&
				!strings.HasPrefix(text, "http://") && !strings.HasPrefix(text, "publish_version, operation: ") &&
				slices.Contains(english, text) && !slices.Contains(same, text) {
				t.Errorf("%s is English on %s", text, path)
			}
		}
	}
}

func TestGermanPages_KeepUserValues(t *testing.T) {
	s := newSite(t)
	require.Equal(t, 302, s.post("owner", "/account/language", "language", "de").status)
	for _, title := range []string{"2.5 h", "Apps", "running", "100%s", "2026-01-31", "Cancel. Log in", "{container}"} {
		id := s.Container(title)
		require.Contains(t, textsOn(t, s.get("owner", "/containers/"+s.Project).body), title)
		require.Contains(t, textsOn(t, s.get("owner", "/containers/detail/"+id).body), title)
		require.Contains(t, s.get("owner", "/containers/history/"+id).body, "Revisionen · "+title+" (")

		text := msg.New("Invitation to %s", title)
		s.Do(&state.Recorded{Event: state.Event{ID: uuid.NewString(), Project: s.Project, Status: state.EventOK,
			Description: text.String(), DescriptionMsg: text}})
		require.Contains(t, s.get("owner", "/timeline/"+s.Project).body, "Einladung zu "+title)
	}
}

func TestGermanTimeline_ShowsEventsWithoutAKey(t *testing.T) {
	s := newSite(t)
	for stored, want := range map[string]string{
		"This page does not exist.": "Diese Seite gibt es nicht.",
		"Invitation to 2.5 h":       "Invitation to 2.5 h",
	} {
		s.Do(&state.Recorded{Event: state.Event{ID: uuid.NewString(), Project: s.Project, Description: stored}})
		require.Contains(t, s.get("owner", "/timeline/"+s.Project, "Accept-Language", "de").body, want)
	}
}
