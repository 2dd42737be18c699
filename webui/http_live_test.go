package webui_test

import (
	"encoding/json"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// change is what the events of a page say.
type change struct {
	Order       []string
	Rows, Parts map[string]string
}

// followPage opens the events of a page, from what the page shows on.
func (s *testSite) followPage(user, page string) (f *follower, next func(key, text string) change) {
	s.T.Helper()
	body := s.get(user, page).body
	m := regexp.MustCompile(`data-follow="([^"]*)" data-seen="([^"]*)"`).FindStringSubmatch(body)
	require.NotNil(s.T, m, page)
	address, mark := html.UnescapeString(m[1]), "?"
	if strings.Contains(address, "?") {
		mark = "&"
	}
	f = s.follow(user, address+mark+"seen="+m[2])
	return f, func(key, text string) change {
		s.T.Helper()
		for {
			var c change
			name, data := f.next()
			require.Equal(s.T, "change", name, "waiting for %s", text)
			require.NotContains(s.T, data, "csrf")
			require.NotContains(s.T, data, auth.CSRFToken(s.Sessions[user]))
			require.NoError(s.T, json.Unmarshal([]byte(data), &c))
			if strings.Contains(c.Rows[key]+c.Parts[key], text) {
				return c
			}
		}
	}
}

func TestListsFollowWhatHappens(t *testing.T) {
	s := newSite(t)
	a, b := s.Container("One"), s.Container("Two")
	for _, page := range []string{"/containers/" + s.Project + "?sort=title", "/containerlist/?sort=title"} {
		_, next := s.followPage("contributor", page)
		s.Report(a, state.Running)
		got := next(a, ">running<")
		require.Equal(t, []string{a, b}, got.Order)
		require.Contains(t, got.Rows[a], "/containers/stop/"+a)

		c := s.Container("A new one")
		got = next(c, "A new one")
		require.Equal(t, []string{c, a, b}, got.Order)
		s.post("contributor", "/containers/delete/"+c)
		for len(got.Order) != 2 {
			got = next("", "")
		}
		s.post("contributor", "/containers/stop/"+a)
		s.Report(a, state.Exited)
		require.NotContains(t, next(a, ">stopped<").Rows, b, "what has not changed is not sent")
	}
}

func TestCountsFollowWhatHappens(t *testing.T) {
	s := newSite(t)
	a := s.Container("One")
	_, home := s.followPage("guest", "/project/")
	_, project := s.followPage("guest", "/project/"+s.Project)
	s.Report(a, state.Running)
	home(s.Project, "1 running")
	project(a, "running")
}

func TestListsEndWithTheRole(t *testing.T) {
	s := newSite(t)
	s.Container("One")
	page := "/containers/" + s.Project
	f, _ := s.followPage("guest", page)
	s.post("owner", "/project/members/delete/"+s.Project, "user", s.Users["guest"])
	f.until("ended", "403")
	require.Equal(t, http.StatusNotFound, s.send("guest", http.MethodHead, "/follow"+page, nil).status)
	require.Equal(t, http.StatusNoContent, s.send("owner", http.MethodHead, "/follow"+page, nil).status)
	require.Equal(t, http.StatusUnauthorized, s.get("", "/follow"+page).status)
}
