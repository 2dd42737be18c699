package consensus_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
)

// TestFullDisk_OfALeader has the others go on without it, and it go on with them once there is room.
func TestFullDisk_OfALeader(t *testing.T) {
	_, all := cluster(t)
	full := leading(t, all)
	full.full.Store(true)
	began := time.Now()
	_, err := full.Propose(t.Context(), node("n1", "n1"))
	require.Equal(t, fault.Unavailable, fault.CodeOf(err))
	require.ErrorContains(t, err, "this manager's disk is full")
	_, err = full.Propose(t.Context(), node("n2", "n2"))
	require.ErrorContains(t, err, "Nothing was changed")
	require.Less(t, time.Since(began), patience/10, "it is said at once")
	require.ErrorContains(t, full.Snapshot(), "not enough disk space for a snapshot")

	var others []*member
	for _, m := range all {
		if m != full {
			others = append(others, m)
		}
	}
	for _, m := range others {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		require.NoError(t, m.Sync(ctx))
	}
	require.NotEqual(t, full.name, leading(t, others).name)
	full.full.Store(false)
	require.Eventually(t, func() bool { return full.Sync(t.Context()) == nil && full.LogError() == nil }, patience,
		10*time.Millisecond)
	require.NoError(t, full.Snapshot())
}

// TestFullDisk_OfTheOnlyNode recovers by itself.
func TestFullDisk_OfTheOnlyNode(t *testing.T) {
	_, all := cluster(t)
	full := leading(t, all)
	for _, m := range all {
		if m != full {
			require.NoError(t, full.RemoveMember(m.name))
			m.end()
		}
	}
	full.full.Store(true)
	for range 3 {
		began := time.Now()
		_, err := full.Propose(t.Context(), node("n1", "n1"))
		require.ErrorContains(t, err, "this manager's disk is full")
		require.Less(t, time.Since(began), patience/10)
	}
	full.full.Store(false)
	require.Eventually(t, func() bool { return full.Sync(t.Context()) == nil }, patience, 10*time.Millisecond)
}

// TestFullDisk_WhenAnotherLeaderHasOtherEntries has a leader write for nobody, and its disk be full when it hears of
// the one that the others have followed meanwhile.
func TestFullDisk_WhenAnotherLeaderHasOtherEntries(t *testing.T) {
	on, all := cluster(t)
	full := leading(t, all)
	on.isolate(full.name, false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var writers sync.WaitGroup
	for i := range 20 {
		writers.Go(func() { full.Propose(ctx, node(fmt.Sprint("n", i), "lost")) })
	}
	writers.Wait()
	var others []*member
	for _, m := range all {
		if m != full {
			others = append(others, m)
		}
	}
	_, err := leading(t, others).Propose(t.Context(), node("n", "kept"))
	require.NoError(t, err)

	full.full.Store(true)
	on.isolate(full.name, true)
	require.Eventually(t, func() bool { return full.LogError() != nil }, patience, 10*time.Millisecond)
	full.full.Store(false)
	require.Eventually(t, func() bool { return full.sync() == nil }, patience, 10*time.Millisecond)
}
