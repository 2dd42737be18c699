package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

func TestHiddenListening_BoundsHelpers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReadiness(&Agent{logger: slog.New(slog.DiscardHandler)})
		defer r.stop()
		want := []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:3838")}
		var helpers atomic.Int32
		r.ask = func(_ context.Context, dockerID string) ([]netip.AddrPort, error) {
			helpers.Add(1)
			if time.Sleep(time.Second); dockerID == "broken" {
				return nil, errors.New("no helper")
			}
			return want, nil
		}
		ids := []string{"app", "broken", "third"}
		for _, id := range ids {
			r.probes[id] = &probe{started: time.Now()}
		}
		look := func(id string, wait time.Duration) ([]netip.AddrPort, bool) {
			return r.hiddenListening(t.Context(), wire.ProxyHeader{DockerID: id}, wait)
		}
		reload := func(ids ...string) int {
			for range 100 {
				for _, id := range ids {
					look(id, 0)
				}
			}
			synctest.Wait()
			return int(helpers.Load())
		}
		require.Zero(t, reload(ids...), "the apps have just started")
		time.Sleep(firstLookAfter)
		require.Equal(t, maxPortHelpers, reload(ids...))
		found, known := look("app", firstLookWait)
		require.True(t, known)
		require.Equal(t, want, found)
		_, known = look("broken", firstLookWait)
		require.False(t, known)
		require.Equal(t, 2, reload("app", "broken", "absent"), "results and failures are cached")
		time.Sleep(minLookPause)
		require.Equal(t, 3, reload("app"))
	})
}
