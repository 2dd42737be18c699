package dispatch_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// blocking connects a host with running containers. The result reports attempts, and waits until they should show.
func (f *fixture) blocking(containers ...string) (*memory.Host, func(...wire.Blocked)) {
	var next atomic.Pointer[[]wire.Blocked]
	host := f.Host("d1")
	host.Ack = func(ack *wire.LeaseAck) {
		if list := next.Swap(nil); list != nil {
			ack.Blocked = *list
		}
	}
	host.Connect(f.m1.Manager)
	f.restrict("none")
	for _, id := range containers {
		f.container(id, nil)
	}
	memory.Pass(time.Second)
	return host, func(list ...wire.Blocked) {
		next.Store(&list)
		memory.Pass(5500 * time.Millisecond)
	}
}

func attempt(instance, host string) wire.Blocked {
	to := egress.Destination{Host: host, Protocol: egress.TCP, Port: 443}
	return wire.Blocked{Instance: instance, Destination: to, Count: 2}
}

func (f *fixture) blocked(project string) (list []string) {
	f.View(func(tx *state.Tx) error {
		all, err := tx.BlockedOf(project)
		for _, b := range all {
			list = append(list, b.Container+" "+b.Destination.String())
		}
		return err
	})
	return list
}

func (f *fixture) blockedLines(id string) []string {
	return slices.DeleteFunc(f.log(id), func(line string) bool { return !strings.Contains(line, "blocked") })
}

func (f *fixture) blockedTotal() (total float64) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.m1.Collectors()...)
	families, err := registry.Gather()
	require.NoError(f, err)
	for _, family := range families {
		if family.GetName() == "kiosc_egress_blocked_total" {
			require.Len(f, family.Metric, 10)
			for _, m := range family.Metric {
				total += m.Counter.GetValue()
			}
		}
	}
	return total
}

func TestBlocked_IsLoggedListedAndCounted(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host, report := f.blocking("c1")
		changed, stop := f.Store.Watch(state.TopicBlocked("p1"))
		defer stop()
		report(attempt("c1", "example.org"))
		require.Equal(t, []string{"The egress policy blocked a connection to example.org:443 (tcp)."},
			f.blockedLines("c1"))
		require.Equal(t, []string{"c1 example.org:443"}, f.blocked("p1"))
		require.Len(t, changed, 1)

		before := f.Commands()
		report(attempt("c1", "example.org"))
		require.Equal(t, before, f.Commands())
		require.EqualValues(t, 4, f.blockedTotal())

		memory.Pass(5 * time.Minute)
		report(attempt("c1", "example.org"))
		require.Len(t, f.blockedLines("c1"), 2)
		f.restrict("example.net")
		report(attempt("c1", "example.org"))
		require.Len(t, f.blockedLines("c1"), 3, "a new policy makes it news")
		report(attempt("c1", "example.net"))
		require.Len(t, f.blockedLines("c1"), 3, "the attempt preceded the policy that allows it")

		f.changeLeader(func() {}, host)
		report(attempt("c1", "example.com"))
		require.Equal(t, []string{"c1 example.com:443", "c1 example.org:443"}, f.blocked("p1"))
	})
}

func TestBlocked_IgnoresInvalidReports(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		_, report := f.blocking("c1")
		other := f.Host("d2")
		other.Connect(f.m1.Manager)
		f.container("c2", nil)
		memory.Pass(time.Second)
		f.requireOn(other, "c2")
		before := f.Commands()
		protocol := attempt("c1", "example.org")
		protocol.Destination.Protocol = "other"
		report(attempt("c2", "example.org"), attempt("", "example.org"), attempt("missing", "example.org"),
			attempt("c1", "two\nlines"), attempt("c1", strings.Repeat("a", 2000)), protocol)
		require.Equal(t, before, f.Commands())
		require.Zero(t, f.blockedTotal())
	})
}

func TestBlocked_LimitsANoisyContainer(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		_, report := f.blocking("quiet", "noisy")
		report(attempt("quiet", "example.org"))
		for round := range 3 {
			var flood []wire.Blocked
			for i := range wire.MaxBlocked {
				flood = append(flood, attempt("noisy", fmt.Sprintf("h%d-%d.example.org", round, i)))
			}
			before := f.Commands()
			report(flood...)
			report(flood...)
			require.Equal(t, before+1, f.Commands())
			lines := f.blockedLines("noisy")
			require.Len(t, lines, 11*(round+1))
			require.Contains(t, lines[len(lines)-1], "too many")
			memory.Pass(time.Minute)
		}
		list := f.blocked("p1")
		require.Len(t, list, state.MaxBlockedDestinations)
		require.Equal(t, "noisy h2-29.example.org:443", list[0])
		require.Contains(t, list, "quiet example.org:443")
		require.EqualValues(t, 2+3*2*2*wire.MaxBlocked, f.blockedTotal())
	})
}

func TestBlocked_LeavesTheProjectWithItsContainer(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		_, report := f.blocking("moved", "deleted", "stays")
		report(attempt("moved", "example.org"), attempt("deleted", "example.org"), attempt("stays", "example.org"))
		f.act("moved", state.Stop)
		f.act("deleted", state.Delete)
		memory.Pass(time.Second)
		other := state.Project{ID: "p2", Title: "Rats", Type: state.TypeProject}
		f.Do(&state.ProjectCreated{Project: other, Owner: "u1"})
		now := time.Now().UTC()
		arrival := f.read("moved").Event("e1", "container_move", "move", now)
		arrival.Project, arrival.Status = "p2", state.EventOK
		f.Do(&state.ContainerMoved{Container: "moved", From: "p1", To: "p2", Arrival: arrival, Time: now})
		require.Equal(t, []string{"stays example.org:443"}, f.blocked("p1"))
		require.Empty(t, f.blocked("p2"))
	})
}

func TestBlocked_IsOnlyCountedWhileDiskSpaceIsLow(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var scarce atomic.Bool
		f.m1.stop()
		f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Scarce = scarce.Load })
		f.m1.lead()
		_, report := f.blocking("c1")
		scarce.Store(true)
		before := f.Commands()
		report(attempt("c1", "example.org"))
		require.Equal(t, before, f.Commands())
		require.EqualValues(t, 2, f.blockedTotal())

		scarce.Store(false)
		report(attempt("c1", "example.org"))
		require.Equal(t, []string{"c1 example.org:443"}, f.blocked("p1"))
	})
}
