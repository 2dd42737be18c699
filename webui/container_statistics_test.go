package webui_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// loadPage counts a visit for each user on a day.
func (s *testSite) loadPage(container, day string, users ...string) {
	midnight, err := time.Parse(time.DateOnly, day)
	require.NoError(s.T, err)
	at, c := midnight.Add(12*time.Hour), &state.AppsAccessed{}
	for _, user := range users {
		c.Accesses = append(c.Accesses, state.Access{
			Container: container,
			User:      user,
			First:     at,
			Last:      at,
			Page:      &state.PageLoad{At: at, Day: day, Midnight: midnight},
		})
	}
	s.Do(c)
}

func TestStatisticsTab_ShowsAndExportsAPeriod(t *testing.T) {
	s := newSite(t)
	app := s.Publishable(s.Project, "=Atlas")
	version := s.Publish(app, "v1")
	s.loadPage(app, "2025-03-01", "owner", "guest", "link:Lab", "link:reviewer")
	s.loadPage(app, "2025-03-03", "owner")
	s.loadPage(app, "2025-03-04", "owner")
	s.loadPage(version, "2025-03-02", "link:public#1")
	page := "/containers/statistics/" + app + "?from=2025-02-28&to=2025-03-03"

	body := s.get("contributor", page).body
	require.Equal(t, []string{"4", "1", "2", "2"}, captures(`<dd>(\d+)</dd>`, body))
	require.Contains(t, body, `viewBox="0 0 40 4"`)
	require.Contains(t, body, `class="visits" d="M11 4v-3h8V4zM31 4v-1h8V4z"`)
	require.Contains(t, body, "statistics start on 2025-03-01")
	require.Contains(t, body, "/containers/statistics/"+version)
	require.Equal(t, http.StatusForbidden, s.get("guest", page).status)

	_, err := s.Service.Versions.Withdraw(t.Context(), auth.Operator(), version, "")
	require.NoError(t, err)
	s.FinishActions()
	_, exists := s.Read(version)
	require.False(t, exists)
	require.Contains(t, s.get("owner", page+"&format=csv").body, "Anonymous visits,Users\n"+
		"2025-03-01,'=Atlas,,3,1,2\n2025-03-03,'=Atlas,,1,0,1\n2025-03-02,'=Atlas,v1,1,1,0\n")

	for query, problem := range map[string]string{
		"from=yesterday":                "Enter a date",
		"to=0000-01-01":                 "Enter a date",
		"from=2025-03-02&to=2025-03-01": "ends before it starts",
		"from=1990-01-01":               "up to ten years",
	} {
		refused := s.get("owner", "/containers/statistics/"+app+"?"+query)
		require.Equal(t, http.StatusBadRequest, refused.status, query)
		require.Contains(t, refused.body, problem)
	}

	s.Do(&state.ActionRequested{Container: app, Action: state.Delete, User: "owner", Time: time.Now().UTC()})
	s.FinishActions()
	s.View(func(tx *state.Tx) error {
		for _, id := range []string{app, version} {
			days, err := tx.Statistics(id, "", "9999")
			require.NoError(t, err)
			require.Empty(t, days, "deleted with the app")
		}
		return nil
	})
}

func TestStatistics_RankAndExpire(t *testing.T) {
	s := newSite(t)
	busy, quiet, scripted, old := s.Container("Busy"), s.Container("Quiet"), s.Container("Script"), s.Container("Old")
	listed := func(query string) []string {
		return captures(`/containers/statistics/([^?]*)\?`, s.get("root", "/kioscadmin/overview/statistics"+query).body)
	}
	visits := func() []string {
		return captures(`"Visits">(\d+)<`, s.get("root", "/kioscadmin/overview/statistics?days=365").body)
	}
	body := s.get("root", "/kioscadmin/overview/statistics?unused=true").body
	require.Contains(t, body, "has not counted any visits yet")
	require.Contains(t, body, "Created in this period")

	now := time.Now().UTC()
	s.Do(&state.AppsAccessed{Accesses: []state.Access{{Container: scripted, User: "owner", First: now, Last: now}}})
	s.loadPage(busy, apps.FirstOfLast(3), "owner", "guest")
	s.loadPage(busy, apps.FirstOfLast(100), "a", "b", "c") // reported late
	s.loadPage(quiet, apps.FirstOfLast(3), "owner")
	s.loadPage(old, apps.FirstOfLast(100), "a", "b")
	require.Equal(t, []string{busy, quiet, scripted}, listed(""))
	require.Equal(t, []string{old}, listed("?unused=true"))
	require.Equal(t, []string{"5", "2", "1", "0"}, visits())

	for _, step := range []struct {
		days    time.Duration
		summary string
	}{{0, "0 daily"}, {200, "0 daily"}, {50, "2 daily"}, {50, "0 daily"}} {
		summary, err := s.Service.Apps.PruneStatistics(t.Context(), step.days*24*time.Hour)
		require.NoError(t, err)
		require.Contains(t, summary.String(), step.summary)
	}
	require.Equal(t, []string{"2", "1", "0", "0"}, visits())
	require.Contains(t, s.get("root", "/kioscadmin/overview/statistics?days=90").body, "cover only a part")
}
