//go:build e2e

package people_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/people"
)

// institute is a site whose directory ACME is a real slapd.
type institute struct {
	*site
	slapd *testbed.Slapd
}

// newOldInstitute starts below the feature level of bindings. Each change configures one directory.
func newOldInstitute(t *testing.T, changes ...func(*ldap.Config)) institute {
	t.Parallel()
	s := institute{&site{T: t}, testbed.StartSlapd(t, "corp")}
	if len(changes) == 0 {
		changes = append(changes, func(*ldap.Config) {})
	}
	var directories []people.DirectoryWithRules
	for _, change := range changes {
		cfg := ldap.Config{
			URIs:         []string{s.slapd.Plain},
			BindDN:       s.slapd.BindDN,
			BindPassword: testbed.SlapdBindPassword,
			SearchBase:   s.slapd.People,
			Domain:       "ACME",
			Timeout:      time.Minute,
		}
		change(&cfg)
		d, err := ldap.New(cfg, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		t.Cleanup(d.Close)
		directories = append(directories, people.DirectoryWithRules{Directory: d})
	}
	s.start(directories...)
	return s
}

func newInstitute(t *testing.T, changes ...func(*ldap.Config)) institute {
	s := newOldInstitute(t, changes...)
	s.upgrade()
	return s
}

// member has a role, a session and an API token.
type member struct{ dn, id, session, token string }

func (s institute) hire(name string) member {
	s.Helper()
	return s.enroll(s.slapd.AddPerson(name, "secret", nil), name+"@ACME")
}

func (s institute) hireMany(n int) (all []member) {
	for i := range n {
		all = append(all, s.hire(fmt.Sprint("u", i)))
	}
	return all
}

func (s institute) enroll(dn, login string) member {
	s.Helper()
	session, err := s.login(login, "secret")
	require.NoError(s, err)
	a, err := s.BySession(session)
	require.NoError(s, err)
	token, _, err := s.CreateToken(s.Context(), a, people.TokenInput{Name: "t"})
	require.NoError(s, err)
	s.node.Do(&state.RoleAssigned{Project: "mice", User: a.User.ID, Role: state.Guest})
	return member{dn, a.User.ID, session, token}
}

// recreate replaces a member's entry with a new one of the same name.
func (s institute) recreate(m member) {
	name, _, _ := strings.Cut(strings.TrimPrefix(m.dn, "uid="), ",")
	s.slapd.Delete(m.dn)
	s.slapd.AddPerson(name, "secret", map[string][]string{"sn": {"Newcomer"}})
}

// idOf logs in and returns the user's ID.
func (s institute) idOf(login string) string {
	s.Helper()
	u, err := s.CheckLogin(s.Context(), login, "secret", "10.0.0.1")
	require.NoError(s, err, login)
	return u.ID
}

func (s institute) view(m member) client.Account {
	s.Helper()
	u, err := s.User(auth.Operator(), m.id)
	require.NoError(s, err)
	return u
}

func (s institute) mustSync() string {
	s.Helper()
	summary, problems := s.sync()
	require.Empty(s, problems)
	return summary.String()
}

func (s institute) bind(in client.BindInput) []client.Binding {
	s.Helper()
	done, err := s.BindUsers(s.Context(), auth.Operator(), in)
	require.NoError(s, err)
	return done
}

func (s institute) requireOwns(m member, name string) {
	s.Helper()
	a, err := s.ByToken(m.token)
	require.NoError(s, err)
	require.Equal(s, name, a.User.Name)
	require.False(s, s.view(m).DecisionNeeded)
	require.Equal(s, state.Guest, s.role("mice", name))
	require.Equal(s, m.id, s.idOf(name))
}

func (s institute) requireLockedOut(m member) {
	s.Helper()
	_, err := s.ByToken(m.token)
	require.ErrorIs(s, err, people.ErrNotLoggedIn)
	_, err = s.BySession(m.session)
	require.ErrorIs(s, err, people.ErrNotLoggedIn)
}

func (s institute) requireUndecided(m member) {
	s.Helper()
	_, err := s.login(s.view(m).Name, "secret")
	require.ErrorIs(s, err, state.ErrDecisionNeeded)
	require.True(s, s.view(m).DecisionNeeded)
}

// requireSettled checks that another sync writes nothing.
func (s institute) requireSettled() {
	s.Helper()
	before := s.node.Store().AppliedIndex()
	s.sync()
	require.Equal(s, before, s.node.Store().AppliedIndex())
}
