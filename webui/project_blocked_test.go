package webui_test

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
)

var (
	blockedLookup    = egress.Destination{Host: "pypi.example.org", Protocol: egress.DNS}
	blockedAddress   = egress.Destination{Host: "2001:db8::1", Protocol: egress.TCP, Port: 5432}
	blockedProtected = egress.Destination{Host: "192.0.2.1", Protocol: egress.TCP, Port: 22, Protected: true}
	blockedWord      = egress.Destination{Host: "database", Protocol: egress.DNS}

	allowButton = regexp.MustCompile(`<button [^>]*form="allow-egress" formaction="([^"]*)"[^>]*>([^<]*)<`)
)

func (s *testSite) block(instance string, destinations ...egress.Destination) {
	s.T.Helper()
	attempts := state.BlockedAttempts{
		Instance:     instance,
		Project:      s.Project,
		Node:         managertest.Host,
		Destinations: destinations,
	}
	for _, d := range destinations {
		attempts.Lines = append(attempts.Lines, d.LogLine().String())
	}
	s.Do(&state.EgressBlocked{Attempts: []state.BlockedAttempts{attempts}, At: time.Now().UTC()})
}

// allowButtons maps the labels of a page's Allow buttons to their URLs.
func allowButtons(page string) map[string]string {
	buttons := make(map[string]string)
	for _, b := range allowButton.FindAllStringSubmatch(page, -1) {
		buttons[b[2]] = html.UnescapeString(b[1])
	}
	return buttons
}

func TestBlocked_ShownByRole(t *testing.T) {
	s := newSite(t)
	c := s.Running("app")
	s.setEgress("none", false)
	s.block(c, blockedLookup, blockedAddress, blockedProtected, blockedWord)
	for _, locked := range []bool{false, true} {
		s.setEgress("none", locked)
		for _, path := range []string{s.networkPath(), "/containers/detail/" + c, "/containers/logs/" + c} {
			for user, allows := range map[string]bool{"root": true, "owner": !locked, "contributor": false} {
				page := s.get(user, path).body
				require.Contains(t, page, `<code class="wrap">pypi.example.org</code>`)
				require.Contains(t, page, "No policy can allow a Docker host")
				require.Contains(t, page, "An allow list cannot contain this destination")
				if allows {
					require.Len(t, allowButtons(page), 2, "%s on %s", user, path)
					continue
				}
				require.Empty(t, allowButtons(page), "%s on %s", user, path)
				require.Equal(t, locked, strings.Contains(page, "Ask an administrator to allow"))
				require.Equal(t, !locked, strings.Contains(page, "a delegate to allow"))
			}
			require.NotContains(t, s.get("guest", path).body, "pypi.example.org")
		}
	}
}

func TestBlocked_AllowAddsTheRuleOnTheButton(t *testing.T) {
	s := newSite(t)
	c := s.Running("app")
	s.Do(&state.SiteNetworkChanged{Egress: &egress.Policy{Restricted: true}})
	s.block(c, blockedLookup, blockedAddress)
	logs := "/containers/logs/" + c
	page := s.get("owner", logs).body
	require.Contains(t, page, "no longer follow the site default")
	buttons := allowButtons(page)

	asked := s.post("owner", buttons["Allow pypi.example.org:443"], "next", logs, "ask", "Allow?").body
	require.Contains(t, asked, `name="rule" value="pypi.example.org:443"`, "without JavaScript, a page asks")
	require.Equal(t, "default", s.storedEgress())

	got := s.post("owner", buttons["Allow pypi.example.org:443"], "next", logs)
	require.Equal(t, logs, got.header.Get("Location"))
	require.Contains(t, s.flash("owner", got), "pypi.example.org:443 was added to the allow list.")
	require.Len(t, allowButtons(s.get("owner", logs).body), 1)

	got = s.post("owner", buttons["Allow [2001:db8::1]:5432"], "next", "//example.org/")
	require.Equal(t, s.networkPath(), got.header.Get("Location"))
	require.Equal(t, "pypi.example.org:443, [2001:db8::1]:5432", s.storedEgress())
	require.NotContains(t, s.get("owner", logs).body, "Blocked destinations")
}

func TestBlocked_NamesAreEscapedAndNeverLinked(t *testing.T) {
	s := newSite(t)
	s.setEgress("none", false)
	s.block(s.Running("<i>app</i>"), blockedLookup, egress.Destination{Host: `"><b>bold</b>`, Protocol: egress.DNS})
	page := s.get("owner", s.networkPath()).body
	require.Contains(t, page, "&lt;b&gt;bold")
	require.NotRegexp(t, `<b>|<i>|href="[^"]*pypi`, page)
}

func TestBlocked_ContainerPageShowsItsLatest(t *testing.T) {
	s := newSite(t)
	noisy, quiet := s.Running("noisy"), s.Running("quiet")
	s.setEgress("none", false)
	for i := range 7 {
		s.block(noisy, egress.Destination{Host: fmt.Sprintf("h%d.example.org", i), Protocol: egress.DNS})
	}
	page := s.get("owner", "/containers/logs/"+noisy).body
	require.Len(t, allowButtons(page), 5)
	require.Contains(t, allowButtons(page), "Allow h6.example.org:443")
	require.Contains(t, page, "View 2 more")
	require.Len(t, allowButtons(s.get("owner", s.networkPath()).body), 7)
	require.NotContains(t, s.get("owner", "/containers/logs/"+quiet).body, "Blocked destinations")

	perUser := s.Container("per user")
	instance := s.OwnInstance(perUser, "guest")
	s.block(instance, blockedLookup)
	for _, id := range []string{perUser, instance} {
		require.Contains(t, allowButtons(s.get("owner", "/containers/logs/"+id).body), "Allow pypi.example.org:443")
	}
}

func TestBlocked_AppearsWithoutReload(t *testing.T) {
	s := newSite(t)
	c := s.Running("app")
	s.setEgress("none", false)
	path := "/containers/ajax/events/" + c
	owner := s.follow("owner", path)
	require.NotContains(t, owner.until("state", "running"), `"blocked"`)
	s.block(c, blockedLookup)
	require.NotContains(t, owner.until("state", "Allow pypi.example.org:443"), auth.CSRFToken(s.Sessions["owner"]))
	require.NotContains(t, s.follow("guest", path).until("state", "running"), "pypi")
	s.follow("owner", path, "Accept-Language", "de").until("state", "pypi.example.org:443 freigeben")
}
