package settings_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/control/lifecycle"
	"kiosc/manager/settings"
)

func TestNames_OnlyNearMissesFail(t *testing.T) {
	for name, meant := range map[string]string{
		"KIOSC_TOEKN":         "KIOSC_TOKEN",
		"KIOSC_ADR":           "KIOSC_ADDR",
		"KIOSC_DATADIR":       "KIOSC_DATA_DIR",
		"KIOSC_SESION_IDEL":   "KIOSC_SESSION_IDLE",
		"KIOSC_TLS_CERT_FILE": "KIOSC_TLS_CERT",
	} {
		_, err := read(t, settings.Dev, name+"=1")
		require.ErrorContains(t, err, "did you mean "+meant+"?")
	}
	for _, name := range []string{"KIOSC_MY_DIR", "KIOSC_HOME", "KIOSC_USER", "KIOSC_UID", "KIOSC_JOB", "KIOSC_PORT",
		"KIOSC_CSV_FILE", "KIOSC_PROJECT", "KIOSC_SERVICE_HOST", "KIOSC_", "PROJECTROLES_SOMETHING_ELSE"} {
		_, err := read(t, settings.Dev, name+"=1")
		require.NoError(t, err)
		require.Equal(t, []string{name}, settings.Ignored([]string{name + "=1"}))
	}
	require.Empty(t, settings.Ignored([]string{"HOME=/", "KIOSC_URL=", "KIOSC_IMAGE=1", "KIOSC_DOCKER_NETWORK=1"}))
}

func TestSyncGrace_ZeroIsTheDefault(t *testing.T) {
	unset, err := read(t, settings.Dev, "")
	require.NoError(t, err)
	zero, err := read(t, settings.Dev, "KIOSC_SYNC_GRACE=0")
	require.NoError(t, err)
	require.Equal(t, lifecycle.DefaultGrace, zero.Manager.SyncGrace)
	require.Equal(t, unset.Hashes(), zero.Hashes(), "managers report no difference")

	now, mistakes := unset.With(map[string]string{"KIOSC_SYNC_GRACE": "0"})
	require.Empty(t, mistakes)
	require.Equal(t, lifecycle.DefaultGrace, now.Manager.SyncGrace)

	short, err := read(t, settings.Dev, "", "--sync-grace", "500ms")
	require.NoError(t, err)
	require.Equal(t, 500*time.Millisecond, short.Manager.SyncGrace)
	_, err = read(t, settings.Dev, "KIOSC_SYNC_GRACE=-1")
	require.Error(t, err)
}
