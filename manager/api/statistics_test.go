package api_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func TestSiteStatistics_ListUsedAndUnusedApps(t *testing.T) {
	s := newSite(t)
	busy, idle := s.Container("Busy"), s.Container("Idle")
	now, day := time.Now().UTC(), apps.FirstOfLast(1)
	page := &state.PageLoad{At: now, Day: day, Midnight: now}
	s.Do(&state.AppsAccessed{Accesses: []state.Access{
		{Container: busy, User: "owner", First: now, Last: now, Page: page},
	}})
	const path = "/containers/api/site-statistics"

	var used, unused client.Ranking
	s.as("root").get(path, &used)
	require.Equal(t, &day, used.CountedSince)
	require.Len(t, used.Containers, 1)
	require.Equal(t, busy, used.Containers[0].Container)
	require.Equal(t, 1, used.Containers[0].Visits)
	require.NotNil(t, used.Containers[0].DateAccess)

	s.as("root").get(path+"?days=7&unused=true", &unused)
	require.Len(t, unused.Containers, 1)
	require.Equal(t, idle, unused.Containers[0].Container)
	require.Nil(t, unused.Containers[0].DateAccess)

	for _, query := range []string{"days=0", "days=3661", "days=week", "unused=perhaps"} {
		require.Equal(t, 400, s.as("root").send("GET", path+"?"+query, "").status, query)
	}
	require.Equal(t, 403, s.as("owner").send("GET", path, "").status)
}
