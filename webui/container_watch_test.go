package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestWatch_ButtonAndNotification(t *testing.T) {
	s := newSite(t)
	app := s.Container("Atlas")
	page := "/containers/detail/" + app
	require.Contains(t, s.get("owner", page).body, "Unwatch</button>", "the creator watches")
	require.Contains(t, s.get("guest", page).body, ">Watch</button>")
	require.Equal(t, page, s.post("guest", "/containers/watch/"+app, "watching", "true").header.Get("Location"))
	require.Contains(t, s.get("guest", page).body, "Unwatch</button>")

	s.Report(app, state.Failed)
	list := s.get("guest", "/notices/").body
	require.Contains(t, list, "Atlas is down")
	require.NotContains(t, list, "/notices/mails/"+s.Project, "guests cannot open the project's settings")
}

func TestEmail_PagesSayThatNoneCanArrive(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"/notices/", "/notices/mails", "/account/"} {
		body := s.get("guest", path).body
		require.Contains(t, body, "This site has no mail server", path)
		require.NotContains(t, body, "Email: within minutes", path)
	}
	require.Contains(t, s.get("root", "/notices/").body, "EMAIL_URL")

	require.Equal(t, http.StatusBadRequest, s.post("guest", "/account/email", "email", "ana").status)
	require.Equal(t, http.StatusFound, s.post("guest", "/account/email", "email", "ana@example.org").status)
	require.Contains(t, s.get("guest", "/account/").body, "The address ana@example.org is not confirmed.")
	require.Contains(t, s.post("guest", "/account/email", "code", "WRONG").body, "This code is incorrect")
}
