package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// TestSettings_CountWhileManagersRun changes settings at one of two managers, which both have another one by a
// variable.
func TestSettings_CountWhileManagersRun(t *testing.T) {
	m1, m2, admin := administered(t)
	ok := func(args ...string) string {
		stdout, stderr, code := admin.run(append([]string{"settings"}, args...)...)
		require.Zero(t, code, stderr)
		return stdout
	}
	refused := func(args ...string) string {
		_, stderr, code := admin.run(append([]string{"settings"}, args...)...)
		require.NotZero(t, code)
		return strings.Join(strings.Fields(stderr), " ")
	}
	require.Equal(t, "336h\n", ok("get", "KIOSC_SESSION_LIFE"))
	changed := ok("set", "KIOSC_SESSION_LIFE=48h", "KIOSC_SESSION_IDLE=12h", "FILESFOLDERS_MAX_UPLOAD_SIZE=1MiB")
	require.Contains(t, changed, "KIOSC_SESSION_LIFE")
	require.Contains(t, changed, "by [console], ")
	require.Equal(t, 48*time.Hour, m1.Service().People.SessionLife(), "at once where it was set")
	require.EqualValues(t, 1<<20, m1.Service().Files.Limits().File)
	require.Eventually(t, func() bool { return m2.Service().People.SessionLife() == 48*time.Hour }, 30*time.Second,
		10*time.Millisecond)
	require.Equal(t, "48h\n", ok("get", "KIOSC_SESSION_LIFE"))

	require.Contains(t, refused("set", "KIOSC_SESSION_LIFE=long", "KIOSC_SESSION_IDLE=13h"),
		"KIOSC_SESSION_LIFE: Enter a duration of at least 30m.")
	require.Equal(t, "12h\n", ok("get", "KIOSC_SESSION_IDLE"), "all or none")
	require.Contains(t, refused("reset", "KIOSC_SESSION_IDLE"),
		"KIOSC_SESSION_IDLE is 72h, which exceeds the maximum session length of 48h",
		"a default can be wrong beside what is set")
	require.Contains(t, refused("set", "KIOSC_LISTEN=:80"), "cannot be changed at run time.")
	require.Contains(t, refused("set", "KIOSC_SESSION_IDLE"), "must have the format VARIABLE=VALUE")
	require.Contains(t, refused("get", "KIOSC_LISTN"), "unknown setting KIOSC_LISTN")

	// Both have KIOSC_NODE_GRACE=5s.
	require.Eventually(t, func() bool {
		return strings.Contains(ok("ls"), "overridden on m1 (5s); overridden on m2 (5s)")
	}, 30*time.Second, 50*time.Millisecond)
	require.Contains(t, refused("set", "KIOSC_NODE_GRACE=1m"),
		"A variable or flag on m1 (5s) and m2 (5s) overrides this setting.")
	require.NotContains(t, ok("ls"), "KIOSC_LISTEN")
	require.Contains(t, ok("ls", "--all"), "KIOSC_LISTEN")

	ok("reset", "KIOSC_SESSION_IDLE", "KIOSC_SESSION_LIFE")
	require.Equal(t, people.DefaultSessionLife, m1.Service().People.SessionLife())
	events, err := m1.Service().Timeline.List(auth.Operator(), "", timeline.Filter{Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "settings_set", events[0].Name)
	require.Contains(t, events[0].Description, "KIOSC_SESSION_LIFE=, KIOSC_SESSION_IDLE=")
}
