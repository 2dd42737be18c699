package manager_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/service/site"
)

// sickHost is a Docker host whose disk the test fills.
type sickHost struct {
	simhost.Host
	mu     sync.Mutex
	room   wire.DiskSpace
	why    string // no order can be done
	orders []string
}

func newSickHost(name string) *sickHost {
	h := &sickHost{room: wire.DiskSpace{Free: 50 << 30, Total: 100 << 30}}
	h.Name = name
	h.Disk = func() wire.DiskSpace { h.mu.Lock(); defer h.mu.Unlock(); return h.room }
	h.Ordered = func(o *wire.Order) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.orders = append(h.orders, o.Action+" "+o.Container)
	}
	h.Fails = func(o *wire.Order) string {
		h.mu.Lock()
		defer h.mu.Unlock()
		if o.Action != "start" {
			return ""
		}
		return h.why
	}
	return h
}

func (h *sickHost) set(free uint64, why string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.room.Free, h.why = free, why
}

func (h *sickHost) had(order string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.orders, order)
}

const noSpace = "mkdir /var/lib/docker/overlay2/2f: no space left on device"

// TestAHostThatCantStartContainers first fails without a warning, then tells that its disk is full.
func TestAHostThatCantStartContainers(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	token := n.token()
	sick, well := newSickHost("d1"), newSickHost("d2")
	n.host(&sick.Host)
	sick.set(50<<30, noSpace)

	// There is no other host.
	first := n.begun(token, "first")
	state := func(id string) string {
		var now described
		n.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State
	}
	require.Eventually(t, func() bool { return state(first) == "failed" }, soon, 20*time.Millisecond)
	require.Eventually(t, func() bool {
		log := n.log(token, first)
		return strings.Contains(log, noSpace) &&
			strings.Contains(log, "There is no other Docker host.")
	}, soon, 20*time.Millisecond)

	// Another one does what the first can't.
	n.host(&well.Host)
	for _, title := range []string{"second", "third", "fourth"} {
		id := n.begun(token, title)
		n.running(token, id)
		require.True(t, well.had("start "+id))
		if sick.had("start " + id) {
			require.Contains(t, n.log(token, id), "The Docker host d1 cannot start the app. Retrying on d2.")
			require.NotContains(t, n.log(token, id), "Action failed")
			require.Eventually(t, func() bool { return sick.had("move " + id) }, soon, 20*time.Millisecond,
				"it gives up what it has of it")
		}
	}
	require.Eventually(t, func() bool { return len(n.hostStatus("d1").Warnings) == 1 }, soon, 50*time.Millisecond)
	require.Contains(t, n.hostStatus("d1").Warnings[0].String(), noSpace)
	fifth := n.begun(token, "fifth")
	n.running(token, fifth)
	require.False(t, sick.had("start "+fifth), "it is chosen last, although it has the fewest containers")

	// One with little room gets nothing new, whatever it could do.
	sick.set(1<<20, "")
	n.wait("the room is known", func(site.ClusterStatus) bool { return n.hostStatus("d1").DiskFree == 1<<20 })
	require.Contains(t, n.hostStatus("d1").Warnings[0].String(), "1 MiB of 100 GiB are free")
	sixth := n.begun(token, "sixth")
	n.running(token, sixth)
	require.False(t, sick.had("start "+sixth))
	n.api(token, http.MethodPost, "/containers/api/start/"+first, nil, &struct{}{})
	n.running(token, first)
	require.False(t, sick.had("start "+first) && !well.had("start "+first), "what has failed there starts elsewhere")
	sick.set(50<<30, "")
	n.wait("there is room again", func(site.ClusterStatus) bool { return len(n.hostStatus("d1").Warnings) <= 1 })
}
