package snapshots

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// Below feature level 7, the record has no failures. The delays are too long for a test with a real leader.
func TestFinalSnapshot_BacksOffWithoutRecordedFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := (&Controller{cfg: Config{Settings: func() Settings { return Defaults }}}).newLeadership(t.Context())
		r := &state.SnapshotRepository{ID: "r1"}
		for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 320, 640, 900, 900} {
			l.delayFinal(r.ID, errors.New("broken"))
			require.Equal(t, seconds*time.Second, time.Until(l.finalDue(r)))
			time.Sleep(seconds*time.Second + time.Second)
			l.delayFinal("another", nil)
		}
		l.delayFinal(r.ID, nil)
		require.Zero(t, l.finalDue(r))
	})
}
