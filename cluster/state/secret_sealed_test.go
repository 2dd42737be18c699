package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// secrets gives the state one of each kind of sealed values, and returns them by their places.
func (f *fixture) secrets(sealed func(context string) []byte) map[string]string {
	f.Helper()
	all := make(map[string]string)
	seal := func(context string) []byte {
		value := sealed(context)
		all[context] = string(value)
		return value
	}
	f.must(&state.ClusterInitialized{
		Cluster: state.Cluster{ID: "cl", CACertificate: []byte("ca"), SealedCAKey: seal(state.CAContext)},
	})
	for _, role := range []string{"manager", "agent"} {
		f.must(&state.JoinTokenSet{Role: role, Hash: []byte(role), Sealed: seal(state.JoinTokenContext(role))})
	}
	c := container("c1")
	c.Environment, c.SecretKeys = []byte(`{"A":"<masked>","B":"<masked>"}`), []string{"A", "B"}
	c.Secrets = map[string][]byte{"A": seal(state.SecretContext("c1", "A")), "B": seal(state.SecretContext("c1", "B"))}
	f.must(&state.ContainerCreated{Container: c, User: "ana"})
	f.must(&state.RegistrySet{
		Registry: state.Registry{
			Project: "p1",
			Host:    "docker.io",
			User:    "u",
			Sealed:  seal(state.RegistryContext("p1", "docker.io")),
		},
	})
	f.must(&state.RemoteSiteSet{
		Site: state.RemoteSite{
			ID:       "s1",
			Name:     "Up",
			URL:      "https://up.test",
			Upstream: true,
			Sealed:   seal(state.UpstreamContext("s1")),
		},
	})
	f.must(&state.ManagerSecretSet{Name: "certificates", Sealed: seal(state.ManagerSecretContext("certificates"))})
	draft := state.DeploymentDraft{Project: "p1", App: "c1", User: "u1", At: t0}
	draft.Sealed = seal(draft.Context())
	f.must(&state.DeploymentDraftSaved{Draft: draft})
	return all
}

func (f *fixture) sealed() map[string]string {
	f.Helper()
	all := make(map[string]string)
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		return tx.EachSealed(func(v state.SealedValue) bool {
			all[v.Context] = string(v.Sealed)
			return true
		})
	}))
	return all
}

func TestEachSealed_HasAllKinds(t *testing.T) {
	f := newFixture(t)
	require.Empty(t, f.sealed())
	want := f.secrets(func(context string) []byte { return []byte("sealed for " + context) })
	require.Equal(t, want, f.sealed())

	for most := range len(want) {
		seen := 0
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			return tx.EachSealed(func(state.SealedValue) bool { seen++; return seen <= most })
		}))
		require.Equal(t, most+1, seen, "it ends where it is told to")
	}
}
