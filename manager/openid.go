package manager

import (
	"kiosc/manager/external/oidc"
	"kiosc/manager/service/people"
)

// OpenIDConfig is the OpenID provider at which people can log in, and what its groups give.
type OpenIDConfig struct {
	Provider oidc.Config
	Rules    people.GroupRules
}

// openOpenID checks the settings of the provider. It asks it nothing: one that is down keeps no manager from starting.
func (m *Manager) openOpenID() (err error) {
	if m.cfg.OpenID == nil {
		return nil
	}
	provider := m.cfg.OpenID.Provider
	provider.Logger = m.cfg.Logger
	m.openID, err = oidc.New(provider)
	return err
}
