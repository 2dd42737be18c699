package tasks_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/control/tasks"
)

func TestParseSchedule_WithATimeZone(t *testing.T) {
	for _, text := range []string{"TZ=UTC", "CRON_TZ=UTC\t1\t1\t*\t*\t*"} {
		_, err := tasks.ParseSchedule(text)
		require.Error(t, err, text)
	}
	_, err := tasks.ParseSchedule("TZ=UTC 1 1 * * *")
	require.NoError(t, err)
}
