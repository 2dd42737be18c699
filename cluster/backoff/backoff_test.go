package backoff_test

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/backoff"
)

func TestDelay_GrowsUpToTheMaximum(t *testing.T) {
	doubling := backoff.Policy{First: time.Second, Max: 5 * time.Second}
	for failures, want := range map[int]time.Duration{-1: 1, 0: 1, 1: 1, 2: 2, 3: 4, 4: 5, math.MaxInt: 5} {
		require.Equal(t, want*time.Second, doubling.Delay(failures), "after %d failures", failures)
	}
	require.Equal(t, 16*time.Second, backoff.Policy{First: time.Second, Max: time.Hour, Factor: 4}.Delay(3))
	require.Equal(t, time.Second, backoff.Policy{First: time.Hour, Max: time.Second}.Delay(1))
	require.EqualValues(t, math.MaxInt64, backoff.Policy{First: time.Hour, Max: math.MaxInt64}.Delay(1000))
}

func TestJitter_SpreadsOverTheUpperHalf(t *testing.T) {
	seen := make(map[time.Duration]bool)
	for range 1000 {
		seen[backoff.Jitter(6)] = true
	}
	require.Equal(t, map[time.Duration]bool{3: true, 4: true, 5: true}, seen)
	require.Zero(t, backoff.Jitter(0))
}

func TestSleep_EndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		require.NoError(t, backoff.Sleep(ctx, time.Second))
		require.Equal(t, time.Second, time.Since(began))
		require.ErrorIs(t, backoff.Sleep(ctx, time.Hour), context.DeadlineExceeded)
		require.Equal(t, time.Minute, time.Since(began))
	})
}
