package apps

import (
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/validate"
)

// sealRegistryPassword adds an entered password to a container's secrets. Without one, it keeps the old password, as
// long as the user and the repository are the same.
func (s *Service) sealRegistryPassword(c *state.Container, password string, old map[string][]byte) (err error) {
	key := c.Spec.RegistrySecret()
	sealed := old[key]
	switch {
	case key == "" && password == "":
		return nil
	case key == "":
		return fault.Field(spec.FieldRegistryUser, "A registry password requires a user name.")
	case len(password) > spec.MaxRegistryPassword:
		return fault.Field(spec.FieldRegistryPassword, validate.TooManyBytes(spec.MaxRegistryPassword))
	case password != "":
		if sealed, err = s.cfg.Sealer.Seal([]byte(password), state.SecretContext(c.ID, key)); err != nil {
			return fmt.Errorf("encrypting the registry password: %w", err)
		}
	case sealed == nil || c.Spec.RegistryPassword == "":
		return fault.Field(spec.FieldRegistryPassword,
			msg.New("Enter the password of %s for %s, or clear the registry user.", c.Spec.RegistryUser,
				c.Spec.Repository))
	}
	if c.Secrets == nil {
		c.Secrets = make(map[string][]byte)
	}
	c.Secrets[key] = sealed
	return nil
}

// passwordKey is the name of the registry password in a rollback's secrets. It avoids the names of secret variables.
func passwordKey(s *spec.Spec) string {
	key := spec.FieldRegistryPassword
	for taken := s.SecretKeySet(); taken[key]; {
		key += "_"
	}
	return key
}

// passwordDifference reports a change of the registry password, which the masked settings do not show.
func (h History) passwordDifference(before, after *state.Revision) []Difference {
	if key := after.RegistrySecret(); key == before.RegistrySecret() && !h.newSecrets(before.Number, after.Number)[key] {
		return nil
	}
	return []Difference{{
		Field:  spec.FieldRegistryPassword,
		Label:  "Registry password",
		Before: before.RegistryPassword,
		After:  after.RegistryPassword,
		Secret: true,
	}}
}
