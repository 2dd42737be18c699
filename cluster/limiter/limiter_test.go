package limiter_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/limiter"
)

func TestTry_ChecksTheTotalAndEveryScope(t *testing.T) {
	l := limiter.New(3, 2, 1)
	try := func(host, owner string) error {
		_, err := l.Try(host, owner)
		return err
	}
	release, err := l.Try("h1", "a")
	require.NoError(t, err)
	require.ErrorIs(t, try("h2", "a"), limiter.ErrKey)
	require.NoError(t, try("h1", "h1"), "scopes do not share keys")
	require.ErrorIs(t, try("h1", "b"), limiter.ErrKey)
	require.NoError(t, try("h2", "b"), "a refusal takes nothing")
	require.ErrorIs(t, try("h3", "c"), limiter.ErrTotal)
	release()
	release()
	require.Equal(t, 2, l.InUse())
	require.NoError(t, try("h1", "a"))
}

func TestNewFair_ThreeKeysCannotHoldEverySlot(t *testing.T) {
	for total := 4; total <= 32; total++ {
		for perKey := 1; perKey <= total; perKey++ {
			l := limiter.NewFair(total, perKey)
			for _, key := range []string{"a", "b", "c"} {
				for range total {
					_, _ = l.Try(key)
				}
			}
			_, err := l.Try("d")
			require.NoError(t, err, "%d slots, %d per key", total, perKey)
		}
	}
}

func TestNewFair_ReservesSlotsByTheFirstScope(t *testing.T) {
	l := limiter.NewFair(5, 5, 2)
	try := func(user, project string) error {
		_, err := l.Try(user, project)
		return err
	}
	require.NoError(t, try("a", "p1"))
	require.NoError(t, try("a", "p2"))
	require.ErrorIs(t, try("a", "p3"), limiter.ErrTotal, "another project does not open the reserve")
	require.NoError(t, try("b", "p1"))
	require.ErrorIs(t, try("c", "p1"), limiter.ErrKey)
}

func TestWait_ServesTheOldestWaiterThatFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limiter.New(2, 1)
		_, err := l.Try("busy")
		require.NoError(t, err)
		release, err := l.Try("other")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan string, 3)
		for _, key := range []string{"busy", "first", "second"} {
			go func() {
				if release, err := l.Wait(ctx, key); err == nil {
					served <- key
					release()
				}
			}()
			synctest.Wait()
		}
		release()
		require.Equal(t, "first", <-served)
		require.Equal(t, "second", <-served)
		cancel()
		synctest.Wait()
		require.Empty(t, served)
		require.Equal(t, 1, l.InUse())
	})
}
