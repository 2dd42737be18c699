package webui_test

import (
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

// drain has the apps of the project move, of which its people get notice.
func (s *testSite) drain() {
	s.T.Helper()
	s.Do(&state.NodeAvailabilitySet{Node: managertest.Host, Availability: state.Active})
	s.Do(&state.NodeAvailabilitySet{Node: managertest.Host, Availability: state.Draining, At: time.Now().UTC()})
}

func TestNotices(t *testing.T) {
	s := newSite(t)
	s.Running("App & <more>")
	s.drain()
	require.Contains(t, s.get("owner", "/project/").body, `aria-label="Notifications, 1 unread"`)
	require.Contains(t, s.get("contributor", "/project/").body, `aria-label="Notifications"`)
	page := s.get("owner", "/notices/").body
	require.Contains(t, page, "Apps in Mice are moving to another Docker host")
	require.Contains(t, page, "App &amp; &lt;more&gt;")
	seen := regexp.MustCompile(`name="notice" value="([^"]+)"`).FindStringSubmatch(page)
	require.NotNil(t, seen)

	s.drain()
	require.Equal(t, http.StatusFound, s.post("owner", "/notices/read", "notice", seen[1]).status)
	require.Contains(t, s.get("owner", "/notices/").body, `aria-label="Notifications, 1 unread"`, "one has come since")

	mails := "/notices/mails/" + s.Project
	require.Equal(t, http.StatusFound, s.post("contributor", mails, "mails", "never").status)
	require.Contains(t, s.get("contributor", mails).body, `<option value="never" selected>`)
	require.Equal(t, http.StatusFound, s.post("owner", mails, "mails", "off").status)
	s.drain()
	require.Contains(t, s.get("contributor", "/notices/").body, "Apps in Mice")
	require.Contains(t, s.get("owner", "/notices/").body, `aria-label="Notifications, 1 unread"`, "no more than before")
	require.Contains(t, s.get("contributor", "/project/"+s.Project).body, `href="`+mails+`"`)
	require.NotContains(t, s.get("guest", "/project/"+s.Project).body, `href="`+mails+`"`)

	s.Do(&state.RoleRemoved{Project: s.Project, User: s.Users["contributor"]})
	require.NotContains(t, s.get("contributor", "/notices/").body, "Apps in Mice", "who has left sees nothing of it")

	require.Equal(t, http.StatusBadRequest, s.post("owner", "/notices/mails", "mails", "hourly").status)
	require.Equal(t, http.StatusFound, s.post("owner", "/notices/mails", "mails", "daily").status)
	require.Contains(t, s.get("owner", "/notices/").body, "This site has no mail server")
	require.Contains(t, s.get("owner", "/notices/mails").body, `<option value="daily" selected>`)
	require.Equal(t, http.StatusFound, s.post("root", "/notices/test").status)
	require.Contains(t, s.get("root", "/notices/").body, "An administrator sent this notification")
}

func TestAnnouncements(t *testing.T) {
	s := newSite(t)
	const text, shown = "Updated <tonight>.", "Updated &lt;tonight&gt;."
	form := s.get("root", "/kioscadmin/announcement/create").body
	require.Contains(t, form, "Create announcement")
	got := s.post("root", "/kioscadmin/announcement/create", "message", " ")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "This field may not be blank.")
	require.Equal(t, http.StatusBadRequest,
		s.post("root", "/kioscadmin/announcement/create", "message", text, "days", "x").status)
	require.Equal(t, http.StatusFound,
		s.post("root", "/kioscadmin/announcement/create", "message", text, "days", "1").status)
	require.NotContains(t, s.get("", "/login/").body, shown)
	list := s.get("root", "/kioscadmin/overview/announcements").body
	update := regexp.MustCompile(`/kioscadmin/announcement/update/[^"]+`).FindString(list)
	require.Contains(t, s.get("root", update).body, `name="days" type="text" inputmode="numeric" value="1"`)
	require.Equal(t, http.StatusFound, s.post("root", update, "message", text, "public", "true").status)
	require.Contains(t, s.get("", "/login/").body, shown)

	page := s.get("owner", "/notices/").body
	require.Contains(t, page, shown)
	dismiss := regexp.MustCompile(`/notices/dismiss/[^"]+`).FindString(page)
	require.Equal(t, http.StatusFound, s.post("owner", dismiss).status)
	require.NotContains(t, s.get("owner", "/notices/").body, shown)
	require.Contains(t, s.get("guest", "/notices/").body, shown)

	remove := regexp.MustCompile(`/kioscadmin/announcement/delete/[^"]+`).FindString(list)
	require.Equal(t, http.StatusFound, s.post("root", remove).status)
	require.NotContains(t, s.get("guest", "/notices/").body, shown)
	require.Equal(t, http.StatusNotFound, s.post("root", remove).status)
}
