package webui_test

import (
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestUserPage_ShowsLastLoginAndRoles(t *testing.T) {
	s := newSite(t)
	ana := s.User("ana", false).ID
	page := "/kioscadmin/users/detail/" + ana
	body := s.get("root", page).body
	require.Regexp(t, `Last login</dt><dd><span[^>]*>never<`, body)
	require.Contains(t, body, "not a member of any project")

	at := time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)
	s.Do(&state.SessionOpened{Session: state.Session{Hash: []byte("a"), User: ana, CreatedAt: at, ExpiresAt: at}})
	category := state.Project{ID: uuid.NewString(), Title: "Lab", Type: state.TypeCategory}
	s.Do(&state.ProjectCreated{Project: category, Owner: ana})
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"],
		Project: state.Project{ID: uuid.NewString(), Title: "Rats", Type: state.TypeProject, Parent: category.ID}})
	body = s.get("root", page).body
	require.Regexp(t, `(?s)>Lab</a>.*Assigned directly.*>Lab / Rats</a>.*Inherited from a category`, body)
	require.NotContains(t, body, "Mice")
	list := s.get("root", "/kioscadmin/overview/users").body
	require.Contains(t, list, `href="`+page+`"`)
	for _, html := range []string{body, list} {
		require.Contains(t, html, `datetime="2026-01-02T03:04:00Z"`)
	}
}

func TestUserPage_LogsOutEverywhere(t *testing.T) {
	s := newSite(t)
	guest := s.Users["guest"]
	page := "/kioscadmin/users/detail/" + guest
	s.Sessions["phone"] = s.Login(guest)
	token := s.Token(guest, state.ScopeRead, "")
	require.Contains(t, s.get("root", page).body, "Active sessions: 2")

	require.Equal(t, page, s.post("root", "/kioscadmin/users/logout/"+guest).header.Get("Location"))
	for _, session := range []string{"guest", "phone"} {
		require.Equal(t, http.StatusFound, s.get(session, "/account/").status)
	}
	require.Equal(t, http.StatusOK, s.get("owner", "/account/").status)
	require.Contains(t, s.get("root", "/timeline/site").body, "user_logout")
	_, err := s.Service.People.ByToken(token)
	require.NoError(t, err, "API tokens remain valid")

	body := s.get("root", page).body
	require.Contains(t, body, "Active sessions: 0")
	for _, revoke := range regexp.MustCompile(`/kioscadmin/users/revoke/[^"]+`).FindAllString(body, -1) {
		require.Equal(t, http.StatusFound, s.post("root", revoke).status)
	}
	_, err = s.Service.People.ByToken(token)
	require.Error(t, err)
}
