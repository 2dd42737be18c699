package webui_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
)

const adminNetwork = "/kioscadmin/overview/network"

func (s *testSite) networkPath() string { return "/project/network/" + s.Project }

func (s *testSite) setEgress(text string, locked bool) {
	s.T.Helper()
	policy, err := egress.Parse(text)
	require.NoError(s.T, err)
	s.Do(&state.EgressChanged{Project: s.Project, Policy: &policy, Locked: &locked, Superuser: true})
}

// storedEgress is the project's own policy or "default", followed by " locked" if it is.
func (s *testSite) storedEgress() string {
	s.T.Helper()
	var own state.ProjectEgress
	require.NoError(s.T, s.Store().View(func(tx *state.Tx) (err error) {
		own, err = tx.ProjectEgress(s.Project)
		return err
	}))
	text := "default"
	if own.Policy != nil {
		text = own.Policy.String()
	}
	if own.Locked {
		text += " locked"
	}
	return text
}

var seenField = regexp.MustCompile(`name="(seen|seen_check)" value="([^"]*)"`)

// policyForm adds the hidden fields of a page's form to what a user enters.
func policyForm(page string, pairs ...string) []string {
	for _, field := range seenField.FindAllStringSubmatch(page, -1) {
		pairs = append(pairs, field[1], field[2])
	}
	return pairs
}

func (s *testSite) savePolicy(user, path string, pairs ...string) answer {
	s.T.Helper()
	return s.post(user, path, policyForm(s.get(user, path).body, pairs...)...)
}

func TestNetworkPage_OffersWhatEachRoleMayDo(t *testing.T) {
	s := newSite(t)
	for _, locked := range []bool{false, true} {
		s.setEgress("example.org:443", locked)
		users := map[string]bool{"root": true, "owner": !locked, "contributor": false, "guest": false}
		for user, changes := range users {
			page := s.get(user, s.networkPath()).body
			require.Contains(t, page, "Current policy: Allow list", user)
			require.Contains(t, page, ">example.org:443</code>", user)
			require.Equal(t, changes, strings.Contains(page, `name="mode"`), user)
			require.Equal(t, user == "root", strings.Contains(page, `name="locked"`), user)
			require.Equal(t, locked && !changes, strings.Contains(page, "An administrator has locked"), user)
			require.Equal(t, user != "guest", strings.Contains(page, "Blocked destinations"), user)
			if !changes {
				require.Equal(t, http.StatusForbidden, s.post(user, s.networkPath(), "mode", "open").status, user)
				require.Equal(t, http.StatusForbidden,
					s.post(user, "/project/network/allow/"+s.Project, "rule", "example.com").status, user)
			}
		}
	}
	require.Equal(t, http.StatusNotFound, s.get("outsider", s.networkPath()).status)
	require.Equal(t, "example.org:443 locked", s.storedEgress())

	s.setEgress("none", false)
	require.Equal(t, http.StatusForbidden, s.post("owner", s.networkPath(), "mode", "none", "locked", "true").status)
	require.Equal(t, "none", s.storedEgress())
}

func TestNetworkPage_SavesEachMode(t *testing.T) {
	s := newSite(t)
	require.Contains(t, s.get("owner", s.networkPath()).body, `value="default" checked`)
	for _, step := range []struct{ mode, list, want string }{
		{"allow", "Example.org:443\r\n\r\n192.0.2.0/24\r\n", "example.org:443, 192.0.2.0/24"},
		{"none", "example.org:443\r\n192.0.2.0/24", "none"}, // the list as the form showed it
		{"open", "", "open"},
		{"default", " \r\n", "default"},
	} {
		got := s.savePolicy("owner", s.networkPath(), "mode", step.mode, "allow", step.list)
		require.Contains(t, s.flash("owner", got), "The egress policy was saved.")
		require.Equal(t, step.want, s.storedEgress())
		require.Contains(t, s.get("owner", s.networkPath()).body, `value="`+step.mode+`" checked`)
		require.Equal(t, step.mode == "allow" || step.mode == "none",
			strings.Contains(s.get("guest", "/project/"+s.Project).body, "Restricted network"), step.mode)
	}
	require.Contains(t, strings.Join(textsOn(t, s.get("owner", "/timeline/"+s.Project).body), " "),
		"from none to open")
}

func TestNetworkPage_KeepsWhatWasTyped(t *testing.T) {
	s := newSite(t)
	s.setEgress("none", false)
	for _, c := range []struct{ mode, list, want string }{
		{"allow", "example.org:443\n</textarea>", "is not a fully qualified host name"},
		{"allow", "example.org:99999", "must be a number from 1 to 65535"},
		{"allow", "", "Enter at least one destination"},
		{"allow", "open", "is a policy, not a destination"},
		{"allow", "default", "is not a fully qualified host name"},
		{"open", "example.org:443", "would discard this list"},
		{"default", "example.org:443", "would discard this list"},
	} {
		got := s.savePolicy("root", s.networkPath(), "mode", c.mode, "allow", c.list, "locked", "true")
		require.Equal(t, http.StatusBadRequest, got.status, c)
		require.Regexp(t, `id="e-allow"><div>[^<]*`+c.want, got.body)
		require.Contains(t, got.body, "\n"+html.EscapeString(c.list)+"</textarea>")
		require.Contains(t, got.body, `value="`+c.mode+`" checked`)
		require.Contains(t, got.body, `name="locked" type="checkbox" value="true" checked`)
	}
	require.Equal(t, http.StatusBadRequest, s.savePolicy("owner", s.networkPath()).status)
	require.Equal(t, "none", s.storedEgress())
}

func TestNetworkPage_StaleFormUndoesNothing(t *testing.T) {
	s := newSite(t)
	s.setEgress("none", false)
	root, owner := s.get("root", s.networkPath()).body, s.get("owner", s.networkPath()).body
	s.setEgress("none", true)

	got := s.post("owner", s.networkPath(), policyForm(owner, "mode", "allow", "allow", "typed.example.org")...)
	require.Equal(t, http.StatusForbidden, got.status)
	require.Contains(t, got.body, "an administrator has locked")
	require.Contains(t, got.body, "typed.example.org")

	s.post("root", s.networkPath(), policyForm(root, "mode", "allow", "allow", "example.org")...)
	require.Equal(t, "example.org locked", s.storedEgress())

	got = s.post("root", s.networkPath(), policyForm(root, "mode", "allow", "allow", "example.com")...)
	require.Equal(t, http.StatusConflict, got.status)
	require.Contains(t, got.body, "\nexample.com</textarea>")
	require.Contains(t, got.body, `name="locked" type="checkbox" value="true" checked`)
	require.Equal(t, "example.org locked", s.storedEgress())

	s.post("root", s.networkPath(), policyForm(got.body, "mode", "allow", "allow", "example.com")...)
	require.Equal(t, "example.com", s.storedEgress(), "the second form showed the lock, and the user cleared it")
}

func TestAllow_ExplainsWhyNothingWasAdded(t *testing.T) {
	s := newSite(t)
	allow := func() string {
		return s.flash("owner", s.post("owner", "/project/network/allow/"+s.Project, "rule", "example.org:443"))
	}
	require.Contains(t, allow(), "the egress policy is open")
	require.Equal(t, "default", s.storedEgress())

	var full []string
	for i := range egress.MaxRules {
		full = append(full, fmt.Sprintf("192.0.2.%d", i))
	}
	s.setEgress(strings.Join(full, " "), false)
	require.Contains(t, allow(), "at most 100 entries")
}

func TestAdminNetwork_SetsDefaultAndHostProtection(t *testing.T) {
	s := newSite(t)
	require.Equal(t, http.StatusForbidden, s.get("owner", adminNetwork).status)
	require.Equal(t, http.StatusForbidden, s.post("owner", adminNetwork, "mode", "none").status)
	require.Equal(t, http.StatusBadRequest, s.savePolicy("root", adminNetwork, "mode", "default").status)

	const protected = `name="protect_hosts" type="checkbox" value="true" checked`
	stale := s.get("root", adminNetwork).body
	require.NotContains(t, stale, protected)
	got := s.savePolicy("root", adminNetwork, "mode", "open", "protect_hosts", "true")
	require.Contains(t, s.flash("root", got), "The network settings were saved.")
	s.post("root", adminNetwork, policyForm(stale, "mode", "allow", "allow", "mirror.example.org:443")...)
	require.Contains(t, s.get("root", adminNetwork).body, protected, "a stale form keeps the protection")

	page := s.get("owner", s.networkPath()).body
	require.Contains(t, page, "Site default: Allow list")
	require.Contains(t, page, "\nmirror.example.org:443</textarea>")

	got = s.post("root", adminNetwork, policyForm(stale, "mode", "open")...)
	require.Equal(t, http.StatusConflict, got.status)
	require.Contains(t, got.body, ">mirror.example.org:443</code>")
	s.savePolicy("root", adminNetwork, "mode", "none")
	require.NotContains(t, s.get("root", adminNetwork).body, protected)
}
