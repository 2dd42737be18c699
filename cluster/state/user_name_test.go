package state_test

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// named is the id of the user of a name; empty for nobody.
func (f *fixture) named(name string) string {
	f.Helper()
	var u state.User
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		u, _, err = tx.UserByName(name)
		return err
	}))
	return u.ID
}

func newUser(id, name string) *state.UserCreated {
	return &state.UserCreated{User: state.User{ID: id, Name: name, Active: true}}
}

func TestAUserName_StandsForOnePerson(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(newUser("j", "jürgen"))
	for _, name := range []string{"ANA", "Ana", "JÜRGEN", "Jürgen", "jürgen"} {
		f.refused(fault.Conflict, newUser("x", name))
	}
	require.Equal(t, "u1", f.named("ANA"))
	require.Equal(t, "j", f.named("Jürgen"))
	require.Empty(t, f.named("an"))

	o := outside("Ana")
	o.AuthType = state.AuthOIDC
	f.refused(fault.Conflict, &state.IdentityTaken{Outside: o, ID: "x", At: t0})

	t.Log("the upstream site has a name in another case")
	brought := state.UpstreamUser{ID: "m", Name: "mona@ACME", AuthType: state.AuthLDAP}
	f.taken(&state.UpstreamTaken{Users: []state.UpstreamUser{brought}})
	brought.Name = "Mona@ACME"
	f.taken(&state.UpstreamTaken{Users: []state.UpstreamUser{brought}})
	require.Equal(t, "Mona@ACME", f.user("m").Name)
	require.Equal(t, "m", f.named("mona@acme"))
	brought.ID, brought.Name = "j", "ANA"
	tally := f.taken(&state.UpstreamTaken{Users: []state.UpstreamUser{brought}})
	require.Len(t, tally.Skipped, 1, "nobody gets the name of somebody else")
	require.Equal(t, "jürgen", f.user("j").Name)
}

// TestUserNames_OfBefore has people whose names differed in case only when a cluster came to the rule.
func TestUserNames_OfBefore(t *testing.T) {
	f := newFixture(t)
	f.must(newUser("u2", "Ana"))
	f.must(newUser("u3", "bo"))
	f.refused(fault.Invalid, newUser("x", "zoë"))
	require.Empty(t, f.named("BO"))
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	require.Equal(t, "u1", f.named("ana"))
	require.Equal(t, "u2", f.named("Ana"))
	require.Empty(t, f.named("ANA"), "it could be either")
	require.Equal(t, "u3", f.named("BO"))
	f.refused(fault.Conflict, newUser("x", "ANA"))
}

// TestUserNames_AreTheSameForEveryGo holds which characters names can have, and which of them are the same but for their
// case, for all of Unicode. Managers that differ in it would come to different states. Where another version of Go fails
// here, these answers need a table of their own, or a feature level.
func TestUserNames_AreTheSameForEveryGo(t *testing.T) {
	sum := sha256.New()
	for r := rune(0); r <= unicode.MaxRune; r++ {
		for _, name := range []string{string(r), "a" + string(r)} {
			if state.ValidName(name, state.AuthLDAP, state.KnownLevel) {
				sum.Write([]byte(name + " " + state.UserKey(name) + "\n"))
			}
		}
	}
	require.Equal(t, "a20d288037c7a1d93fa46c5fd14d6f55e94eb2c576417f1b840cb954bb64b5fb",
		hex.EncodeToString(sum.Sum(nil)))
	require.False(t, state.ValidName("a\u1c89", "", state.KnownLevel), "a letter of Unicode 16")
}
