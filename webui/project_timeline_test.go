package webui_test

import (
	"encoding/csv"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func TestTheTimelineOnItsPage(t *testing.T) {
	s := newSite(t)
	address := "/timeline/" + s.Project
	require.Contains(t, s.get("guest", address).body, "No events match the filter.")
	c := s.Container("One <1>")
	require.Equal(t, http.StatusFound, s.post("contributor", "/containers/start/"+c).status)
	s.Report(c, state.Failed)
	got := s.get("guest", address)
	require.Equal(t, http.StatusOK, got.status)
	require.Contains(t, got.body, `start app <a href="/containers/detail/`+c+`">One &lt;1&gt;</a>`)
	require.Contains(t, got.body, "start app One &lt;1&gt; failed")
	require.Contains(t, got.body, `text-bg-danger">FAILED`)
	require.Contains(t, s.get("guest", address+"?status=FAILED").body, "&gt; failed")
	require.NotContains(t, s.get("guest", address+"?find=owner").body, "&gt; failed")
	for _, find := range []string{"START one", "contributor container", "container_"} {
		require.Contains(t, s.get("guest", address+"?find="+url.QueryEscape(find)).body, "&gt; failed", find)
	}
	for range 15 {
		require.Equal(t, http.StatusFound, s.post("owner", "/project/update/"+s.Project, "title", "Mice").status)
	}
	first := s.get("guest", address).body
	require.NotContains(t, first, "&gt; failed")
	require.Contains(t, first, `href="`+address+`?before=`)
	require.Equal(t, http.StatusNotFound, s.get("outsider", address).status)
	require.Equal(t, http.StatusForbidden, s.get("owner", "/timeline/site").status)
	require.Contains(t, s.get("root", "/timeline/site").body, "project_update")
}

// TestTheTimelineFindsWhatFailed has an app that ends right after its start, and one that ends later.
func TestTheTimelineFindsWhatFailed(t *testing.T) {
	s := newSite(t)
	start := func(title string) string {
		id := s.Container(title)
		require.Equal(t, http.StatusFound, s.post("contributor", "/containers/start/"+id).status)
		s.Report(id, state.Running)
		return id
	}
	early, late, well := start("Early"), start("Late"), start("Well")
	address := "/timeline/" + s.Project + "?status=FAILED"
	require.Contains(t, s.get("guest", address).body, "No events match the filter.")
	at := time.Now().UTC()
	for id, began := range map[string]time.Time{early: at.Add(-time.Second), late: at.Add(-time.Hour)} {
		s.Do(&state.ContainerReported{
			Container: id,
			Node:      managertest.Host,
			DockerID:  managertest.DockerID,
			State:     state.Exited,
			ExitCode:  3,
			StartedAt: began,
			Time:      at,
		})
	}
	failed := s.get("guest", address).body
	require.Contains(t, failed, `start app <a href="/containers/detail/`+early)
	require.Contains(t, failed, "app Early has failed. The app terminated with exit code 3 immediately after "+
		"it started.")
	require.Contains(t, failed, `app <a href="/containers/detail/`+late)
	require.NotContains(t, failed, "start app Late")
	require.Contains(t, failed, " has failed. The app terminated with exit code 3.")
	require.NotContains(t, failed, well)
	require.NotContains(t, s.get("guest", "/timeline/"+s.Project+"?status=OK").body, early)
}

func TestLoginsAreTold(t *testing.T) {
	s := newSite(t)
	require.Equal(t, http.StatusUnauthorized,
		s.post("", "/login/", "username", "owner", "password", "wrong word").status)
	require.Equal(t, http.StatusUnauthorized,
		s.post("", "/login/", "username", "owner", "password", "wrong word").status)
	require.Equal(t, http.StatusFound, s.post("", "/login/", "username", "owner", "password", password).status)
	require.Equal(t, http.StatusFound, s.post("owner", "/logout/").status)
	var names []string
	require.NoError(t, s.Store().View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			names = append(names, e.Name+" "+string(e.Status))
			return true
		})
	}))
	require.Equal(t, []string{"login_failed FAILED", "login OK", "logout OK"}, names,
		"one event for many wrong passwords")
}

// TestTheTimelineAsATable filters by days of the visitor's zone and downloads what that finds.
func TestTheTimelineAsATable(t *testing.T) {
	s := newSite(t)
	add := func(at time.Time, user, text string) {
		s.Do(&state.Recorded{Event: state.Event{ID: uuid.NewString(), Time: at, User: user, Project: s.Project,
			App: "containers", Name: "x", Description: text, Status: state.EventOK,
			Extra: map[string]string{"detail": "secret"}}})
	}
	noon := time.Date(2025, 6, 1, 12, 0, 0, 0, time.UTC)
	add(noon, "owner", "the first day")
	add(noon.Add(11*time.Hour), "=1+1", "@late, \"in\" Berlin the second day")
	add(noon.AddDate(0, 0, 2), "owner", "the third day")

	address := "/timeline/" + s.Project
	second := s.get("guest", address+"?from=2025-06-02&to=2025-06-02&zone=Europe/Berlin")
	require.Equal(t, http.StatusOK, second.status)
	require.Contains(t, second.body, "Berlin the second day")
	require.NotContains(t, second.body, "the first day")
	require.NotContains(t, second.body, "the third day")
	require.Contains(t, second.body, `type="date" value="2025-06-02"`)
	require.NotContains(t, s.get("guest", address+"?from=2025-06-02&to=2025-06-02").body, "Berlin", "in the site's zone")
	require.Equal(t, http.StatusBadRequest, s.get("guest", address+"?from=yesterday").status)

	table := s.get("guest", address+"?from=2025-06-02&to=2025-06-02&zone=Europe/Berlin&format=csv")
	require.Equal(t, "text/csv; charset=utf-8", table.header.Get("Content-Type"))
	require.Equal(t, `attachment; filename="timeline.csv"`, table.header.Get("Content-Disposition"))
	rows, err := csv.NewReader(strings.NewReader(table.body)).ReadAll()
	require.NoError(t, err)
	require.Equal(t, [][]string{
		{"\ufeffTime (Europe/Berlin)", "User", "Name", "By", "Event", "What", "Status", "Later", "Details"},
		{"2025-06-02 01:00:00", "'=1+1", "", "", "x", `'@late, "in" Berlin the second day`, "OK", "", ""},
	}, rows, "no formula, and no details for a guest")
	require.Contains(t, s.get("owner", address+"?format=csv").body, "detail: secret")
	for text, cell := range map[string]string{
		"x;=1+1;":    "x;'=1+1;",
		"x; +1;@a":   "x; '+1;'@a",
		`x;"=1"`:     `"x;""'=1"""`,
		"x;\t-1":     "x;\t'-1",
		"x\n=1":      "\"x\n'=1\"",
		"＝1":         "'＝1",
		"a-b; ö = 1": "a-b; ö = 1",
	} {
		add(noon, "owner", text)
		require.Contains(t, s.get("owner", address+"?format=csv").body, ","+cell+",")
	}
	require.Equal(t, http.StatusNotFound, s.get("outsider", address+"?format=csv").status)
	require.Equal(t, http.StatusForbidden, s.get("owner", "/timeline/site?format=csv").status)
}

// TestTheTimelineInGerman shows events in the reader's language, with names as people have given them.
func TestTheTimelineInGerman(t *testing.T) {
	s := newSite(t)
	c := s.Container("Search")
	require.Equal(t, http.StatusFound, s.post("contributor", "/containers/start/"+c).status)
	s.Report(c, state.Failed)
	s.Do(&state.Recorded{Event: state.Event{ID: uuid.NewString(), Time: time.Now().UTC(), Project: s.Project,
		Name: "old", Description: "feed {mouse} by hand", Status: state.EventOK,
		Objects: []state.EventObject{{Label: "mouse", Name: "Apps"}}}})
	address := "/timeline/" + s.Project
	page := s.get("guest", address, "Accept-Language", "de").body
	require.Contains(t, page, `App <a href="/containers/detail/`+c+`">Search</a> starten`)
	require.Contains(t, page, "App Search starten: fehlgeschlagen")
	require.Contains(t, page, `text-bg-danger">FEHLER`)
	require.Contains(t, page, "feed Apps by hand", "what this version doesn't know is shown as it is")
	for _, find := range []string{"search starten", "start app"} {
		found := s.get("guest", address+"?find="+url.QueryEscape(find), "Accept-Language", "de").body
		require.Contains(t, found, "fehlgeschlagen", find)
		require.NotContains(t, found, "feed", find)
	}
}
