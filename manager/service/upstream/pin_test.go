package upstream_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// logIn is the login of a directory entry. A new user gets the entry's ID.
func (s *site) logIn(name, entry string) {
	s.do(&state.FeatureLevelReached{Level: state.Level5}, &state.IdentityTaken{ID: entry,
		Outside: state.Outside{AuthType: state.AuthLDAP, Name: name, DirectoryID: entry}})
}

func TestSync_RolesFollowTheDirectoryEntry(t *testing.T) {
	for _, synced := range []bool{false, true} {
		t.Run(fmt.Sprint("synced since the binding: ", synced), func(t *testing.T) {
			t.Parallel()
			a, s := usual(), newSite(t)
			url := a.serve(t)
			s.do(&state.UserCreated{
				User: state.User{ID: "own", Name: "otto@ACME", AuthType: state.AuthLDAP, Active: true},
			})
			s.mustSync(url, options)
			s.logIn("mona@ACME", "mona")
			s.logIn("otto@ACME", "otto")
			if synced {
				s.mustSync(url, options)
			}
			s.logIn("monika@ACME", "mona")
			s.logIn("otto@ACME", "newcomer")
			before := s.roles("Lab / Mice")
			require.Equal(t, state.Owner, before["monika@ACME"])
			require.NotContains(t, before, "otto@ACME")
			s.mustSync(url, options)
			require.Contains(t, s.mustSync(url, options), "users: 0 created, 0 changed")
			require.Equal(t, before, s.roles("Lab / Mice"))
		})
	}
}

func TestSync_UpstreamLearnsOfAReusedNameFirst(t *testing.T) {
	t.Parallel()
	a, s := usual(), newSite(t)
	url := a.serve(t)
	s.logIn("otto@ACME", "otto")
	s.mustSync(url, options)
	a.users[id("otto@ACME")].(m)["username"] = "former@ACME"
	a.user("newcomer", "acme")["username"] = "otto@ACME"
	setRoles(a.projects[id("Mice")].(m), "new", "mona@ACME=owner", "former@ACME=guest", "otto@ACME=delegate")
	s.mustSync(url, options)
	require.Equal(t, state.Guest, s.roles("Lab / Mice")["otto@ACME"], "the name is still the previous holder's here")
	s.logIn("otto@ACME", "newcomer")
	s.mustSync(url, options)
	require.Equal(t, state.Delegate, s.roles("Lab / Mice")["otto@ACME"])
}

func TestSync_ReactivationAwaitsTheDirectory(t *testing.T) {
	t.Parallel()
	a, s := usual(), newSite(t)
	url := a.serve(t)
	s.logIn("otto@ACME", "otto")
	for _, active := range []bool{false, true} {
		a.users[id("otto@ACME")].(m)["is_active"] = active
		s.mustSync(url, options)
		otto, _ := s.user("otto@ACME")
		require.False(t, otto.Active)
	}
	s.logIn("otto@ACME", "otto")
	otto, _ := s.user("otto@ACME")
	require.True(t, otto.Active)
}

func TestSync_FormerMemberGetsNoRolesOfTheNextHolder(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.do(&state.UserCreated{
		User: state.User{ID: "own", Name: "otto@ACME", AuthType: state.AuthLDAP, Active: true, Upstream: true},
	})
	s.logIn("otto@ACME", "otto")
	s.logIn("renamed@ACME", "otto")
	s.mustSync(usual().serve(t), options)
	require.NotContains(t, s.roles("Lab / Mice"), "renamed@ACME")
	require.Equal(t, state.Contributor, s.roles("Lab / Mice")["otto@ACME"])
}

func TestSync_NameAloneReactivatesNoUnboundAccount(t *testing.T) {
	old := id("otto@ACME")
	for decision, c := range map[string]struct {
		command state.Command
		holder  string
	}{
		"retire":   {&state.UserRetired{User: old}, id("newcomer")},
		"bind":     {&state.UserBound{User: old, DirectoryID: "entry", Name: "otto@ACME"}, old},
		"activate": {&state.UserChanged{ID: old, Active: new(true)}, old},
	} {
		t.Run(decision, func(t *testing.T) {
			t.Parallel()
			a, s := usual(), newSite(t)
			url := a.serve(t)
			a.users[old].(m)["is_active"] = false
			s.mustSync(url, options)
			s.do(&state.FeatureLevelReached{Level: state.Level5})
			delete(a.users, old)
			newcomer := a.user("newcomer", "acme")
			newcomer["username"], newcomer["is_active"] = "otto@ACME", true
			s.mustSync(url, options)
			otto, _ := s.user("otto@ACME")
			require.False(t, otto.Active, "the next login would bind it, with its tokens and volumes")

			s.do(c.command)
			s.mustSync(url, options)
			s.logIn("otto@ACME", "entry")
			otto, _ = s.user("otto@ACME")
			require.Equal(t, c.holder, otto.ID)
			require.Equal(t, state.Contributor, s.roles("Lab / Mice")["otto@ACME"])
		})
	}
}
