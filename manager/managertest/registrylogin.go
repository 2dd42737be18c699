package managertest

import (
	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// RegistryLogin returns a container's own login as user:password, or "" if it has none. It finds the password as key
// rotation and the verification of backups do.
func (s *Site) RegistryLogin(id string) (login string) {
	s.T.Helper()
	c, _ := s.Read(id)
	for key := range c.Container.Secrets {
		require.True(s.T, !spec.IsRegistrySecret(key) || key == c.Spec().RegistrySecret(), "a former password remains")
	}
	s.View(func(tx *state.Tx) error {
		return tx.EachSealed(func(v state.SealedValue) bool {
			if v.Context == state.SecretContext(id, c.Spec().RegistrySecret()) {
				password, err := make(pki.Key, 32).Open(v.Sealed, v.Context)
				require.NoError(s.T, err)
				login = c.Spec().RegistryUser + ":" + string(password)
			}
			return true
		})
	})
	return login
}
