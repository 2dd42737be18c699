package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/notices"
)

func TestNotices(t *testing.T) {
	s := newSite(t)
	c := s.Running("App")
	now, _ := s.Read(c)
	s.Do(&state.ActionScheduled{Container: c, Generation: now.Status().Generation, Seen: now.Status().State,
		Action: state.Stop, Why: "Nobody has used it.", At: time.Now().UTC()})
	var list []notices.Received
	s.as("owner").get("/notices/api/list", &list)
	require.Len(t, list, 1)
	require.Equal(t, [3]string{"app_stopped", "App was stopped", "/containers/detail/" + c},
		[3]string{string(list[0].Kind), list[0].Title, list[0].URL})
	require.False(t, list[0].Read)
	read := s.as("owner").send("POST", "/notices/api/read", fmt.Sprintf(`{"notices":[%q]}`, list[0].ID))
	require.Contains(t, read.body, `"read":true`)

	mails := "/notices/api/mails/" + s.Project
	require.Equal(t, 200, s.as("contributor").send("PUT", mails, `{"mails":"daily"}`).status)
	require.JSONEq(t, `{"mails":"daily"}`, s.as("contributor").send("GET", mails, "").body)
	require.Equal(t, 400, s.as("contributor").send("PUT", "/notices/api/mails", `{"mails":"off"}`).status)
	require.Equal(t, 403, s.as("guest").send("GET", mails, "").status)
}

func TestAnnouncements(t *testing.T) {
	s := newSite(t)
	const at = "/kioscadmin/api/announcements/"
	require.Equal(t, 201, s.as("root").send("POST", at+"create", `{"message":"Hello","days":2}`).status)
	var list []client.Announcement
	s.as("root").get(at+"list", &list)
	require.Len(t, list, 1)
	require.Equal(t, list[0].Modified.AddDate(0, 0, 2), *list[0].Expires)
	changed := s.as("root").send("PUT", at+"update/"+list[0].ID, `{"message":"Hello again"}`)
	require.Contains(t, changed.body, `"date_expire":null`)
	require.Equal(t, 204, s.as("root").send("DELETE", at+"delete/"+list[0].ID, "").status)
	require.Equal(t, "[]\n", s.as("root").send("GET", at+"list", "").body)
}
