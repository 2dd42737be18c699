package importer

import (
	"fmt"
	"strings"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/importer/dump"
)

// registryLogin returns a definition's login, or a note if it cannot be imported. Notes never quote the password.
func (m *importRun) registryLogin(d *dump.Definition) (user, password, note string) {
	user, password = strings.TrimSpace(d.RegistryUser), strings.TrimSpace(d.RegistryPassword)
	switch {
	case user == "" && password == "":
	case m.level < state.ReleaseA3110a68:
		note = "Its registry credentials are skipped, because not all managers have been upgraded. Enter them after " +
			"the upgrade."
	case user == "" || len(user) > spec.MaxRegistryUser || len(password) > spec.MaxRegistryPassword:
		note = "Its registry credentials are skipped, because the user name is missing or a value is too long. Enter " +
			"them again."
	default:
		return user, password, ""
	}
	return "", "", note
}

func (m *importRun) templateLogin(s *spec.Spec, d *dump.Definition) (notes []string) {
	user, password, note := m.registryLogin(d)
	if s.RegistryUser = user; password != "" {
		note = "Its registry password is skipped, because templates do not store one. Enter it in each new app."
	}
	if note != "" {
		notes = append(notes, note)
	}
	return notes
}

func (m *importRun) containerLogin(c *state.FlatContainer, d *dump.Definition) (notes []string, err error) {
	user, password, note := m.registryLogin(d)
	switch {
	case note != "":
		return []string{note}, nil
	case user == "":
		return nil, nil
	case password == "" || password == spec.Masked:
		return []string{"Its registry credentials are skipped, because the password is missing. Enter them again."}, nil
	}
	c.RegistryUser, c.RegistryPassword = user, spec.Masked
	if c.Secrets == nil {
		c.Secrets = make(map[string][]byte)
	}
	key := c.RegistrySecret()
	if c.Secrets[key], err = m.cfg.Sealer.Seal([]byte(password), state.SecretContext(c.ID, key)); err != nil {
		return nil, fmt.Errorf("encrypting the registry password: %w", err)
	}
	return nil, nil
}
