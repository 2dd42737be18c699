package service

import (
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

// LocalUsersSetting is the variable behind Settings.LocalUsers.
const LocalUsersSetting = "PROJECTROLES_ALLOW_LOCAL_USERS"

// adminSignUp reports whether an administrator's invitation may create an account. That is only so while the site has
// no policy for accounts: no directory, no single sign-on, and no explicit value for LocalUsersSetting.
func (cfg *Config) adminSignUp() bool {
	if len(cfg.Directories) > 0 || cfg.OpenID != nil || slices.ContainsFunc(cfg.Site.Shown,
		func(s site.Setting) bool { return s.Variable == LocalUsersSetting && s.Source != "" }) {
		return false
	}
	var stored []state.Setting
	err := cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		stored, err = tx.Settings()
		return err
	})
	return err == nil && !slices.ContainsFunc(stored, func(s state.Setting) bool { return s.Name == LocalUsersSetting })
}
