package people_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/service/people"
)

func TestTakeOver_SanitizesText(t *testing.T) {
	s := newSite(t)
	for text, want := range map[string]string{
		"J\xf6rg":                  "J rg",
		"ana@acme.test\x00":        "ana@acme.test",
		strings.Repeat("ö", 1<<16): strings.Repeat("ö", 75),
	} {
		for _, method := range []state.AuthType{state.AuthLDAP, state.AuthOIDC} {
			id := people.Identity{
				AuthType:  method,
				Name:      string(method),
				FullName:  text,
				FirstName: text,
				LastName:  text,
				Email:     text,
				Groups:    []string{text},
			}
			u, err := s.TakeOver(t.Context(), id, people.GroupRules{})
			require.NoError(t, err)
			require.Equal(t, []string{want, want}, []string{u.FirstName, u.LastName})
			require.Contains(t, u.FullName, want)
			require.Empty(t, u.Email, "a repaired address could be another person's")
			require.Empty(t, u.Groups)

			id.Name = text
			_, err = s.TakeOver(t.Context(), id, people.GroupRules{})
			require.Equal(t, fault.Invalid, fault.CodeOf(err), "user names are never repaired")
		}
	}
}

func TestTakeOver_PaddedNameClaimsNoOtherAccount(t *testing.T) {
	s := newSite(t)
	s.node.Do(&state.UserCreated{User: state.User{ID: "u1", Name: "ana", AuthType: state.AuthOIDC, Active: true}})
	id := people.Identity{AuthType: state.AuthOIDC, Name: "ana\u00a0", Subject: "issuer#2"}
	_, err := s.TakeOver(t.Context(), id, people.GroupRules{})
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	for _, fullName := range []string{"Ben", "Benjamin"} {
		id.Name, id.FullName = "ben ", fullName
		u, err := s.TakeOver(t.Context(), id, people.GroupRules{})
		require.NoError(t, err)
		require.Equal(t, "ben", u.Name)
	}
}
