package webui_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

// captures returns the first group of each match.
func captures(pattern, body string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(body, -1) {
		found = append(found, match[1])
	}
	return found
}

// appTabs returns the URLs of an app page's tabs.
func appTabs(body string) []string {
	return captures(`href="([^"]*)"`, captures(`(?s)<nav aria-label="App">(.*?)</nav>`, body)[0])
}

// settingsAfter returns the Settings tab of the app to which a form has redirected.
func settingsAfter(saved answer) string {
	return strings.Replace(saved.header.Get("Location"), "/detail/", "/settings/", 1)
}

func TestAppPage_TabsFollowTheRole(t *testing.T) {
	eachInstanceMode(t, func(t *testing.T, s *testSite, id string) {
		for user, want := range map[string][]string{
			"guest":       {"detail", "versions"},
			"contributor": {"detail", "logs", "instances", "volumes", "history", "versions", "statistics", "settings"},
		} {
			tabs := appTabs(s.get(user, "/containers/detail/"+id).body)
			require.Len(t, tabs, len(want))
			for i, tab := range tabs {
				require.Equal(t, "/containers/"+want[i]+"/"+id, tab)
				page := s.get(user, tab)
				require.Equal(t, http.StatusOK, page.status, tab)
				require.Contains(t, page.body, `href="`+tab+`" aria-current="page"`)
				require.Contains(t, page.body, `href="/containers/share/`+id+`" data-share`)
				require.Equal(t, user != "guest", strings.Contains(page.body, "/containers/update/"), tab)
				require.Equal(t, user != "guest", strings.Contains(page.body, "/containers/move/"), tab)
				require.NotContains(t, page.body, "(0/5)")
			}
		}
		require.Equal(t, http.StatusForbidden, s.get("guest", "/containers/logs/"+id).status)
		require.Equal(t, http.StatusOK, s.get("guest", "/containers/detail/"+id+"?text=a").status)
		for _, in := range s.PendingInstances() {
			for _, tab := range appTabs(s.get("owner", "/containers/detail/"+in.ID).body) {
				require.Equal(t, http.StatusOK, s.get("owner", tab).status, tab)
			}
		}
	})
}

func TestAppPage_OneActionFitsTheState(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	logs := "/containers/logs/" + id
	feed := s.follow("contributor", "/containers/ajax/events/"+id+"?log=false")
	shows := func(primary string, menu ...string) {
		t.Helper()
		feed.until("state", `"primary":"`+primary+`"`)
		body := s.get("contributor", logs).body
		require.Equal(t, []string{primary}, captures(`data-primary="([^"]*)">`, body))
		require.Equal(t, menu, captures(`data-action="([^"]*)">`, body))
	}
	shows("start", "delete")
	require.Equal(t, logs, s.post("contributor", "/containers/start/"+id, "next", logs).header.Get("Location"))
	s.Report(id, state.Running)
	shows("stop", "pause", "restart", "update-image", "delete")
	s.Do(&state.ActionRequested{Container: id, Action: state.Pause, User: "owner", Time: time.Now().UTC()})
	s.Report(id, state.Paused)
	shows("unpause", "restart", "update-image", "stop", "delete")
}

func TestAppPage_DockerErrorUntilTheSettingsChange(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	const raw = `OCI runtime create failed: exec: "nope": executable file not found in $PATH`
	fail := func(generation uint64) {
		s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner", Time: time.Now().UTC()})
		s.Do(&state.ContainerPlaced{Container: id, Generation: generation, Node: managertest.Host})
		s.Do(&state.ContainerReported{Container: id, Node: managertest.Host, Generation: generation, Seq: generation,
			Done: true, State: state.Failed, Time: time.Now().UTC(),
			Lines: []state.LogEntry{{Level: state.Severe, Process: state.ProcessDocker, Text: raw}}})
	}
	edit := func(field, value string) {
		update := "/containers/update/" + id
		saved := s.post("owner", update, form(t, s.get("owner", update).body, field, value)...)
		require.Equal(t, http.StatusFound, saved.status, saved.body)
	}
	const folded = `(?s)<h2>Command not found</h2>[^<]*<p[^>]*>The image has no executable named &#34;nope&#34;.*` +
		`#f-command">Change command</a>.*<details><summary>Error details</summary><pre[^>]*>OCI runtime`
	pages := []string{"/containers/detail/" + id, "/containers/proxy/lobby/" + id}

	fail(1)
	edit("description", "This does not help")
	for _, page := range pages {
		require.Regexp(t, folded, s.get("owner", page).body)
		require.NotContains(t, s.get("guest", page).body, "nope")
	}
	s.follow("owner", "/containers/ajax/events/"+id+"?as=visitor").until("state", "Command not found")

	edit("command", "serve")
	for _, page := range pages {
		require.NotContains(t, s.get("owner", page).body, "Command not found")
	}
	require.Contains(t, s.get("owner", pages[0]).body, "The settings have changed since the app failed.")

	fail(2)
	require.Regexp(t, folded, s.get("owner", pages[0]).body)
}

func TestAppPage_OutOfMemory(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Do(&state.ContainerReported{Container: id, Node: managertest.Host, DockerID: managertest.DockerID,
		State: state.Exited, ExitCode: 137, OutOfMemory: &state.OutOfMemory{Limit: 1 << 30}, Time: time.Now().UTC()})
	require.Regexp(t, `(?s)<h2>Out of memory</h2>.*1 GiB.*#f-memory_limit">Change memory limit<`,
		s.get("owner", "/containers/detail/"+id).body)
}

func TestRevisions_HighlightChangedWords(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	long := strings.Repeat("a ", 300)
	for _, c := range []struct{ before, after, was, is string }{
		{"serve --port 80 --root <a> now", "serve --port 8080 --root <a> much later",
			"serve --port <del>80</del> --root &lt;a&gt; <del>now</del>",
			"serve --port <ins>8080</ins> --root &lt;a&gt; <ins>much later</ins>"},
		{"run größer", "run größte", "run <del>größer</del>", "run <ins>größte</ins>"},
		{"run x " + long + "x", "run y " + long + "y",
			"run <del>x " + long + "x</del>", "run <ins>y " + long + "y</ins>"},
	} {
		for _, command := range []string{c.before, c.after} {
			s.Edit(id, func(s *spec.Spec) { s.Command = command })
		}
		_, body, _ := strings.Cut(s.get("owner", "/containers/history/"+id).body, "<main")
		require.Equal(t, []string{c.was, c.is}, captures(`<code>(.*)</code>`, body))
	}
}

func TestAppPage_VolumesTab(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	tab := "/containers/volumes/" + id
	require.Contains(t, s.get("owner", tab).body, ">Add volume<")
	s.Volume("data")
	s.Edit(id, func(s *spec.Spec) {
		s.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}, {Name: "later", Path: "/later"}}
	})
	require.NotContains(t, appTabs(s.get("guest", "/containers/detail/"+id).body), tab)
	require.Regexp(t,
		`(?s)href="/volumes/detail/`+s.Project+`/data".*>/data<.*>later<.*Created when the app first starts`,
		s.get("guest", tab).body)
}

func TestAppPage_ShowsGuestsNoInternals(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Edit(id, func(s *spec.Spec) { s.Description, s.Repository = "Marker genes", "lab/internal" })
	detail := "/containers/detail/" + id
	guest, contributor := s.get("guest", detail).body, s.get("contributor", detail).body
	for _, text := range []string{"Marker genes", "data-open", "/containers/versions/" + id} {
		require.Contains(t, guest, text)
	}
	for _, text := range []string{"lab/internal", "Resource usage", `data-field="node"`, "/containers/settings/"} {
		require.Contains(t, contributor, text)
		require.NotContains(t, guest, text)
	}
	require.Equal(t, detail, s.get("guest", "/containers/settings/"+id).header.Get("Location"))
}
