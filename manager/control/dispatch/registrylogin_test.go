package dispatch_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

func TestRegistryLogin_GoesOnlyToItsRepository(t *testing.T) {
	own := spec.Spec{Repository: "registry.test/app", RegistryUser: "robot"}
	key := own.RegistrySecret()
	secrets := map[string][]byte{key: []byte(state.SecretContext("c1", key) + "=s3cret")}
	login := &wire.RegistryLogin{Host: "registry.test", User: "robot", Password: "s3cret"}
	for _, c := range []struct {
		repository string
		replicas   int
		want       *wire.RegistryLogin
	}{{own.Repository, 0, login}, {own.Repository, 2, login}, {"elsewhere.test/app", 0, nil}} {
		t.Run(c.repository, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				got := f.ordered("c1", func(s *spec.Spec) {
					s.Repository, s.Replicas = c.repository, c.replicas
					s.RegistryUser, s.RegistryPassword = own.RegistryUser, spec.Masked
				}, secrets)
				require.Equal(t, c.want, got.Registry)
				require.NotEmpty(t, got.Env)
				require.NotContains(t, strings.Join(got.Env, " "), "s3cret")
			})
		})
	}
}
