package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/control/dispatch"
)

// TestAShorterGracePeriod_WaitsForLeasesOfTheLongerOne has a host that may still run containers by its last lease.
func TestAShorterGracePeriod_WaitsForLeasesOfTheLongerOne(t *testing.T) {
	d := dispatch.New(dispatch.Config{Settings: dispatch.Settings{Grace: 10 * time.Minute}})
	start := time.Now()
	d.Change(dispatch.Settings{Grace: time.Minute})
	require.Equal(t, 10*time.Minute, d.Patience(start.Add(9*time.Minute)))
	d.Change(dispatch.Settings{Grace: 2 * time.Minute})
	require.Equal(t, 10*time.Minute, d.Patience(start.Add(9*time.Minute)), "another change doesn't end that")
	require.Equal(t, 2*time.Minute, d.Patience(time.Now().Add(11*time.Minute)))
	d.Change(dispatch.Settings{Grace: time.Hour})
	require.Equal(t, time.Hour, d.Patience(time.Now()))
}
