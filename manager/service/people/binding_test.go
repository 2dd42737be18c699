//go:build e2e

package people_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/timeline"
)

func TestBinding_ReusedNameInheritsNothing(t *testing.T) {
	for _, synced := range []string{"never", "in between", "afterwards", "in between and afterwards"} {
		t.Run("synced "+synced, func(t *testing.T) {
			s := newInstitute(t)
			old := s.hire("meier")
			s.slapd.Delete(old.dn)
			if strings.Contains(synced, "between") {
				s.mustSync()
			}
			s.slapd.AddPerson("meier", "secret", nil)
			if strings.Contains(synced, "afterwards") {
				s.mustSync()
				s.requireLockedOut(old)
			}
			require.NotEqual(t, old.id, s.idOf("meier@ACME"))
			require.Empty(t, s.role("mice", "meier@ACME"))
			s.requireLockedOut(old)
			require.Regexp(t, `^meier\+former-[0-9a-f]{6}@ACME$`, s.view(old).Name)
			s.requireSettled()

			for user, want := range map[string]int{"meier@ACME": 0, old.id: 1} {
				events, err := s.timeline.List(auth.Operator(), "", timeline.Filter{User: user, Name: "token_create"})
				require.NoError(t, err)
				require.Len(t, events, want, "events of %s", user)
			}
		})
	}
}

func TestBinding_ConcurrentLoginsCreateOneAccount(t *testing.T) {
	s := newInstitute(t)
	old := s.hire("meier")
	s.recreate(old)
	var all sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		all.Go(func() { _, errs[i] = s.login("meier@ACME", "secret") })
	}
	s.mustSync()
	all.Wait()
	require.Equal(t, make([]error, 4), errs)
	users, err := s.Users(auth.Operator())
	require.NoError(t, err)
	require.Len(t, users, 3)
	s.requireLockedOut(old)
}

func TestBinding_RenamedUsersKeepEverything(t *testing.T) {
	for _, by := range []string{"login", "sync"} {
		t.Run("noticed by "+by, func(t *testing.T) {
			s := newInstitute(t)
			notice := func(login string) {
				if by == "sync" {
					require.Contains(t, s.mustSync(), "0 missing")
				} else {
					s.idOf(login)
				}
			}
			a, b := s.hire("meier"), s.hire("ben")
			a.dn = s.slapd.Rename(a.dn, "ana")
			notice("ana@ACME")
			s.requireOwns(a, "ana@ACME")

			t.Log("swapped names")
			a.dn = s.slapd.Rename(a.dn, "temporary")
			b.dn = s.slapd.Rename(b.dn, "ana")
			a.dn = s.slapd.Rename(a.dn, "ben")
			notice("ben@ACME")
			s.requireOwns(b, "ana@ACME")
			s.requireOwns(a, "ben@ACME")

			t.Log("a newcomer gets the previous name")
			s.slapd.Rename(a.dn, "carl")
			s.slapd.AddPerson("ben", "secret", nil)
			notice("ben@ACME")
			s.requireOwns(a, "carl@ACME")
			require.NotContains(t, []string{a.id, b.id}, s.idOf("ben@ACME"))
			for _, m := range []member{a, b} {
				_, err := s.BySession(m.session)
				require.NoError(t, err)
				events, err := s.timeline.List(auth.Operator(), "", timeline.Filter{User: m.id, Name: "token_create"})
				require.NoError(t, err)
				require.Len(t, events, 1)
			}
			s.requireSettled()
		})
	}
}

func TestBinding_UnusableNewNameIsReported(t *testing.T) {
	s := newInstitute(t)
	m := s.hire("ana")
	s.node.Do(&state.UserCreated{User: state.User{ID: "local", Name: "boss@ACME", Active: true}})
	for _, name := range []string{"boss", "a/b"} {
		m.dn = s.slapd.Rename(m.dn, name)
		_, problems := s.sync()
		require.Contains(t, problems, "ana@ACME cannot be renamed to "+name+"@ACME")
		require.True(t, s.view(m).Active)
	}
}

func TestBinding_SimilarNameTakesNoAccount(t *testing.T) {
	s := newOldInstitute(t)
	m := s.hire("ivan")
	s.slapd.AddPerson("ıvan", "secret", nil) // both are IVAN in upper case
	s.upgrade()
	for range 2 { // unbound, then bound
		_, err := s.login("ıvan@ACME", "secret")
		require.Equal(t, fault.Conflict, fault.CodeOf(err))
		s.requireOwns(m, "ivan@ACME")
	}
}

func TestBinding_ExistingAccountsAreBoundAfterTheUpgrade(t *testing.T) {
	s := newOldInstitute(t)
	byLogin, bySync, expired := s.hire("ana"), s.hire("ben"), s.hire("eva")
	s.slapd.AddPerson("ida", "secret", nil)
	s.node.Do(&state.Imported{Users: []state.ImportedUser{
		{User: state.User{ID: "imported", Name: "Ida@ACME", AuthType: state.AuthLDAP, Active: true}}}})
	s.mustSync()
	require.Empty(t, s.view(byLogin).DirectoryID, "older managers would drop the field")

	s.upgrade()
	s.requireOwns(byLogin, "ana@ACME")
	require.NotEmpty(t, s.view(byLogin).DirectoryID)
	s.slapd.Set(expired.dn, "shadowExpire", "1")
	s.mustSync()
	_, err := s.RelinkUsers(t.Context(), auth.Operator(), client.RelinkInput{All: true}) // concerns only OIDC
	require.NoError(t, err)
	for _, m := range []member{bySync, expired, {id: "imported"}} {
		require.NotEmpty(t, s.view(m).DirectoryID)
	}
	s.requireLockedOut(expired)
	s.requireSettled()
}

func TestDecision_AccountDeactivatedBeforeItWasBound(t *testing.T) {
	s := newOldInstitute(t)
	same, different, renamed := s.hire("ana"), s.hire("ben"), s.hire("eva")
	s.slapd.Delete(same.dn)
	s.slapd.Delete(different.dn)
	s.slapd.Rename(renamed.dn, "eve")
	s.mustSync()
	s.slapd.AddPerson("ana", "secret", nil)
	s.slapd.AddPerson("ben", "secret", map[string][]string{"sn": {"Newcomer"}})
	s.mustSync()
	s.requireLockedOut(same)

	s.upgrade()
	require.Contains(t, s.mustSync(), "2 awaiting a decision")
	require.Empty(t, s.bind(client.BindInput{All: true}), "deactivated accounts are decided individually")
	preview := s.bind(client.BindInput{Name: "ben@ACME", DryRun: true})[0]
	require.Equal(t, []string{"Nobody", "Newcomer"}, []string{preview.User.FullName, preview.Entry.FullName})
	for _, in := range []client.BindInput{{Name: "ana@ACME", DirectoryID: "stale"}, {Name: "eva@ACME"},
		{Name: "root", To: "ana@ACME"}, {Name: "ana@ACME", To: "ana@ELSEWHERE"}} {
		_, err := s.BindUsers(t.Context(), auth.Operator(), in)
		require.Equal(t, fault.Conflict, fault.CodeOf(err), in)
	}
	for _, m := range []member{same, different} {
		s.requireUndecided(m)
		s.requireLockedOut(m)
	}
	s.requireSettled()

	s.bind(client.BindInput{Name: "ana@ACME"})
	s.requireOwns(same, "ana@ACME")
	_, err := s.RetireUser(t.Context(), auth.Operator(), "ana@ACME")
	require.ErrorContains(t, err, "needs no decision")
	s.bind(client.BindInput{Name: "eva@ACME", To: "eve@ACME"})
	s.requireOwns(renamed, "eve@ACME")
	_, err = s.RetireUser(t.Context(), auth.Operator(), "ben@ACME")
	require.NoError(t, err)
	require.NotEqual(t, different.id, s.idOf("ben@ACME"))
	s.requireSettled()
	s.requireLockedOut(different)
	undecided, err := s.DecisionsNeeded(auth.Operator())
	require.NoError(t, err)
	require.Zero(t, undecided)
}

func TestDecision_DoesNotLiftAnAdministratorsDeactivation(t *testing.T) {
	s := newOldInstitute(t)
	m := s.hire("ana")
	s.node.Do(&state.UserChanged{ID: m.id, Active: new(false)})
	s.upgrade()
	_, err := s.login("ana@ACME", "secret")
	require.ErrorContains(t, err, "deactivated")
	require.True(t, s.view(m).DecisionNeeded)
	s.bind(client.BindInput{Name: "ana@ACME"})
	s.slapd.Rename(m.dn, "anna")
	_, err = s.login("anna@ACME", "secret")
	require.ErrorContains(t, err, "deactivated")
	s.requireLockedOut(m)
}

func TestDecision_RecreatedEntryGetsItsAccountBack(t *testing.T) {
	s := newInstitute(t)
	m := s.hire("ana")
	s.recreate(m)
	interim := s.enroll(m.dn, "ana@ACME")
	require.Equal(t, "ana@ACME", s.bind(client.BindInput{Name: s.view(m).Name})[0].Retires)
	s.requireOwns(m, "ana@ACME")
	s.requireSettled()
	s.requireLockedOut(interim)
}

func TestDecision_RetiredAccountLosesItsEntry(t *testing.T) {
	for _, by := range []string{"sync", "administrator"} {
		t.Run("deactivated by "+by, func(t *testing.T) {
			s := newInstitute(t)
			m := s.hire("intern")
			s.slapd.Set(m.dn, "shadowExpire", "1")
			if by == "administrator" {
				s.node.Do(&state.UserChanged{ID: m.id, Active: new(false)})
			}
			s.mustSync()
			_, err := s.RetireUser(t.Context(), auth.Operator(), "intern@ACME")
			require.NoError(t, err)

			s.slapd.Set(m.dn, "shadowExpire", "-1") // the same entry goes to the next intern
			s.mustSync()
			s.requireLockedOut(m)
			require.NotEqual(t, m.id, s.idOf("intern@ACME"))
			require.Empty(t, s.role("mice", "intern@ACME"))
			s.requireSettled()

			s.bind(client.BindInput{Name: m.id})
			require.Equal(t, "intern@ACME", s.view(m).Name, "binding undoes the retirement")
		})
	}
}

func TestDecision_RebuiltDirectory(t *testing.T) {
	s := newInstitute(t)
	all := s.hireMany(6)
	for _, m := range all {
		s.recreate(m)
	}
	s.requireUndecided(all[0])
	_, problems := s.sync()
	require.Contains(t, problems, "kiosc user bind --all")
	s.requireSettled()
	for _, m := range all[:3] {
		s.bind(client.BindInput{Name: m.id})
	}
	s.requireUndecided(all[3])
	s.slapd.Delete(all[5].dn)
	done := s.bind(client.BindInput{All: true})
	require.Len(t, done, 3)
	require.Contains(t, done[2].Error, "no entry for u5@ACME")
	for i, m := range all[:5] {
		s.requireOwns(m, fmt.Sprintf("u%d@ACME", i))
	}
	require.Contains(t, s.mustSync(), "1 missing")
	require.False(t, s.view(all[5]).DecisionNeeded)
}

func TestBinding_DirectoryWithoutIDs(t *testing.T) {
	s := newInstitute(t, func(c *ldap.Config) { c.IDAttribute = "employeeNumber" })
	m := s.hire("ana")
	require.Contains(t, s.mustSync(), "1 without an ID")
	s.slapd.Delete(m.dn)
	s.mustSync()
	s.slapd.AddPerson("ana", "secret", nil)
	s.requireUndecided(m)
	s.bind(client.BindInput{Name: "ana@ACME"})
	s.requireOwns(m, "ana@ACME")

	t.Log("a bound account does not fall back to its name")
	s.slapd.Set(m.dn, "employeeNumber", "17")
	s.mustSync()
	s.slapd.Set(m.dn, "employeeNumber")
	require.Contains(t, s.mustSync(), "1 awaiting a decision, 0 missing")
	s.requireUndecided(m)
	s.slapd.Set(m.dn, "employeeNumber", "17")
	s.mustSync()
	s.requireOwns(m, "ana@ACME")
}

func TestBinding_DirectoriesWithEqualIDsStayApart(t *testing.T) {
	s := newInstitute(t, func(c *ldap.Config) { c.Domain = "" }, func(*ldap.Config) {})
	second := s.hire("ana")
	first := s.enroll(second.dn, "ana")
	s.slapd.Rename(first.dn, "anna")
	s.mustSync()
	s.requireOwns(first, "anna")
	s.requireOwns(second, "anna@ACME")
	_, err := s.login("anna@corp.test", "secret")
	require.Equal(t, fault.Unauthenticated, fault.CodeOf(err), "both directories claim this suffix")
}

func TestBinding_EntryWithSeveralNamesHasOneAccount(t *testing.T) {
	s := newOldInstitute(t, func(c *ldap.Config) { c.UserFilter = "(uid=%(user)s)" })
	m := s.hire("ana")
	s.slapd.Set(m.dn, "uid", "a.ng", "ana")
	duplicate := s.enroll(m.dn, "a.ng@ACME")
	s.upgrade()
	s.requireOwns(m, "ana@ACME")
	s.mustSync()
	require.Equal(t, m.id, s.idOf("a.ng@ACME"))
	s.requireOwns(m, "ana@ACME")
	require.True(t, s.view(duplicate).DecisionNeeded)
	s.requireSettled()
}

func TestSync_UserFilterAppliesToBoundUsers(t *testing.T) {
	s := newInstitute(t, func(c *ldap.Config) { c.UserFilter = "(&(uid=%(user)s)(!(title=alumna)))" })
	m := s.hire("ana")
	s.slapd.Set(m.dn, "title", "alumna")
	s.slapd.Set(m.dn, "userPrincipalName", "ana@corp.test")
	s.mustSync()
	s.requireLockedOut(m)
	_, err := s.login("ana@corp.test", "secret")
	require.Equal(t, fault.Unauthenticated, fault.CodeOf(err))
}

func TestSync_AllAccountsExpireTogether(t *testing.T) {
	s := newInstitute(t)
	all := s.hireMany(5)
	for _, m := range all {
		s.slapd.Set(m.dn, "accountExpires", "132000000000000000")
	}
	s.mustSync()
	for _, m := range all {
		s.requireLockedOut(m)
	}
	s.slapd.Set(all[0].dn, "accountExpires", "0")
	s.mustSync()
	s.requireOwns(all[0], "u0@ACME")
}

func TestLogin_WindowsNames(t *testing.T) {
	s := newInstitute(t)
	m := s.hire("eva")
	s.slapd.Set(m.dn, "userPrincipalName", "Eva.Lang@corp.test")
	for _, login := range []string{`ACME\eva`, `corp\Eva`, "eva@corp.test", "eva.lang@CORP.test"} {
		require.Equal(t, m.id, s.idOf(login), login)
	}
	require.NotContains(t, s.log.String(), "(unknown)")
	s.node.Do(&state.UserCreated{User: state.User{ID: "local", Name: "boss@ACME", Active: true}})
	s.slapd.AddPerson("boss", "secret", nil)
	for _, login := range []string{`other\eva`, "eva@other.test", "ｅva.lang@corp.test", `corp\boss`, "boss@corp.test"} {
		_, err := s.login(login, "secret")
		require.Error(t, err, login)
	}
}
