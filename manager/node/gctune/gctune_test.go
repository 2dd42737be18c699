package gctune_test

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"kiosc/manager/node/gctune"

	"github.com/stretchr/testify/require"
)

// A large heap may at most double; a small one may grow by more.
func TestStart_FollowsTheLiveHeap(t *testing.T) {
	before := debug.SetGCPercent(100)
	t.Cleanup(func() { debug.SetGCPercent(before) })
	gctune.Start()
	percent := func() uint64 {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	much := make([]byte, 200<<20)
	require.Eventually(t, func() bool { return percent() == 100 }, time.Minute, 10*time.Millisecond)
	runtime.KeepAlive(much)
	require.Eventually(t, func() bool { return percent() > 100 }, time.Minute, 10*time.Millisecond)
}
