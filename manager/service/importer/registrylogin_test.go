package importer_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/importer"
)

func sampleWithLogins(t *testing.T) string {
	const login = `"registry_user": "robot", "registry_password": "s3cret", `
	return strings.NewReplacer(
		`"uuid": "`+uuid("501"), login+`"uuid": "`+uuid("501"),
		`"uuid": "`+uuid("502"), `"registry_user": "robot", "registry_password": null, "uuid": "`+uuid("502"),
		`"uuid": "`+uuid("402"), login+`"uuid": "`+uuid("402"),
	).Replace(sample(t))
}

func TestImport_RegistryLogins(t *testing.T) {
	s := newSite(t)
	for range 2 { // a repeated import finds no difference
		report := run(t, s, sampleWithLogins(t), importer.Options{})
		require.Equal(t, "robot:s3cret", s.RegistryLogin(uuid("501")))
		notes := about(report)
		require.Empty(t, notes[uuid("501")])
		require.Equal(t, []string{"Its registry credentials are skipped, because the password is missing. Enter them " +
			"again."},
			notes[uuid("502")])
		require.Len(t, notes[uuid("402")], 1)
		require.Contains(t, notes[uuid("402")][0], "templates do not store one")
		raw, err := json.Marshal(report)
		require.NoError(t, err)
		require.NotContains(t, string(raw), "s3cret")
	}
	s.View(func(tx *state.Tx) error {
		template, _, err := tx.Template(uuid("402"))
		require.Equal(t, []string{"robot", ""}, []string{template.RegistryUser, template.RegistryPassword})
		return err
	})
}

func TestImport_BelowLevel6ReportsWhatItCannotStore(t *testing.T) {
	s := managertest.New(t, service.Config{Dir: t.TempDir()})
	s.Do(&state.FeatureLevelReached{Level: 5})
	s.User("admin", true)
	notes := about(run(t, s, sampleWithLogins(t), importer.Options{}))
	require.Contains(t, notes[uuid("501")][0], "not all managers have been upgraded")
	require.Empty(t, s.RegistryLogin(uuid("501")))
	c, _ := s.Read(uuid("505"))
	require.Equal(t, 3650, c.Spec().InactivityDays)
}
