package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// entryLogin is the login of a directory entry. A new user's ID is "of " and the entry's ID.
func entryLogin(name, entry string) *state.IdentityTaken {
	return &state.IdentityTaken{ID: "of " + entry, At: t0,
		Outside: state.Outside{AuthType: state.AuthLDAP, Name: name, DirectoryID: entry}}
}

func TestRename_MovesSeatsAndAccesses(t *testing.T) {
	f := newFixture(t)
	f.visited(nil)
	f.must(&state.FeatureLevelReached{Level: state.Level5})
	f.must(entryLogin("meier", "e1"))
	f.must(&state.InstanceWanted{Container: "c1", ID: "i1", User: "of e1", UserName: "meier", Time: t0})
	f.must(&state.AppsAccessed{Accesses: []state.Access{{Container: "c1", User: "meier", First: t0, Last: t0}}})
	f.must(entryLogin("meier", "e2"))
	f.must(entryLogin("schulz", "e1"))
	own, _ := f.instance("i1")
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		for name, want := range map[string]bool{"meier": false, "schulz": true} {
			last, err := tx.LastAccessOf("c1", name)
			require.NoError(t, err)
			require.Equal(t, want, last.Equal(t0), name)
		}
		visitors, err := tx.VisitorsOf(&own)
		require.Equal(t, []string{"schulz"}, visitors)
		return err
	}))
}

func TestRename_PlaceholderIsValidAndUnused(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Level5})
	longest := strings.Repeat("ö", 145) + "@ACME"
	f.must(entryLogin(longest, "e1"))
	f.must(&state.UserRetired{User: "of e1"})
	first := f.user("of e1").Name
	require.True(t, state.ValidName(first, state.AuthLDAP, state.KnownLevel))
	require.True(t, strings.HasSuffix(first, "@ACME"))

	f.must(&state.UserBound{User: "of e1", DirectoryID: "e1", Name: longest})
	f.must(&state.UserCreated{User: state.User{ID: "local", Name: first}})
	f.must(&state.UserRetired{User: "of e1"})
	require.NotContains(t, []string{first, longest}, f.user("of e1").Name)
}

func TestIdentityTaken_NameAloneIsNotEnough(t *testing.T) {
	f := newFixture(t)
	f.must(entryLogin("unbound", ""))
	f.must(&state.UserGone{ID: "of "})
	f.must(&state.FeatureLevelReached{Level: state.Level5})
	f.must(entryLogin("bound", "e1"))
	f.refused(fault.Forbidden, entryLogin("unbound", "e2"))
	f.refused(fault.Forbidden, entryLogin("bound", ""))
	local := f.user("u1").Name
	f.refused(fault.Conflict, entryLogin(local, "e1"))
	f.refused(fault.Conflict, entryLogin(local, "e2"))
	f.refused(fault.Conflict, &state.UserBound{User: "of e1", DirectoryID: "e2", Name: local})
}

func TestBinding_NeedsItsFeatureLevel(t *testing.T) {
	require.Zero(t, state.LevelOf(entryLogin("ana", "")))
	require.Equal(t, state.Level5, state.LevelOf(entryLogin("ana", "e1")))
	require.Equal(t, state.Level5,
		state.LevelOf(&state.UpstreamTaken{Users: []state.UpstreamUser{{UpstreamID: "u"}}}))
}
