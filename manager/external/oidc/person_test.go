package oidc_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPerson_IdentifiersAreNeverRepaired(t *testing.T) {
	f := newFaulty(t)
	c, _ := client(t, f.URL, nil)
	claim := func(name, raw string) {
		f.change(func() { f.claim = func(all map[string]any) { all[name] = json.RawMessage(raw) } })
	}
	for _, raw := range []string{"\"j\xf6rg\"", "\"j\xfcrg\"", `"j\ud800rg"`, `"j\u0000rg"`} {
		claim("sub", raw)
		_, err := f.logIn(c, nil)
		require.ErrorContains(t, err, "could not be verified", "%q", raw)

		claim("groups", `["mice", `+raw+`]`)
		p, err := f.logIn(c, nil)
		require.NoError(t, err)
		require.Equal(t, []string{"mice"}, p.Groups)
	}
	claim("preferred_username", `"ana "`)
	p, err := f.logIn(c, nil)
	require.NoError(t, err)
	require.Equal(t, "ana ", p.Name)
}
