//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoak_Replicas measures how well replicas hide their hosts, at 200 requests per second and the default grace
// period.
func TestSoak_Replicas(t *testing.T) {
	const interval, target = 5 * time.Millisecond, 3 * time.Second
	for _, name := range []string{"tunnel", "handoff"} {
		t.Run(name, func(t *testing.T) {
			handoff := name == "handoff"
			options := testbed.Options{Managers: 3, Agents: 3, ManagerArgs: []string{fmt.Sprint("--handover=", handoff)}}
			c := &cluster{testbed.StartCluster(t, options), map[string]string{}}
			l := newReplicaLoad(t, c, 8)
			measure := func(what string, f func()) { requireNoFailure(t, summarize(t, what, l.during(interval, f))) }
			measure("no fault", func() { l.await(1000) })
			measure("rolling restarts", func() { l.restartAgents(); l.restartAgents() })
			measure("frozen agent", func() {
				l.await(100)
				require.NoError(t, syscall.Kill(c.Agent(1).PID(), syscall.SIGSTOP))
				<-time.After(4 * time.Second)
				require.NoError(t, syscall.Kill(c.Agent(1).PID(), syscall.SIGCONT))
			})
			if handoff {
				require.Contains(t, c.Agent(1).Output(), "use local socket handoff")
				return // in production, the manager would lose power together with the host
			}
			summarize(t, "drain", l.during(interval, func() { c.CLI("node", "drain", "d3", "--deadline", "20s") }))
			c.CLI("node", "activate", "d3")
			c.Machines.Block("p3", "d2")
			summarize(t, "p3 switches to a relay for d2", l.during(interval, func() { l.await(3000) }))
			for _, host := range []string{"d1", "d2"} {
				var off time.Time
				results := l.during(interval, func() {
					l.await(400)
					off = time.Now()
					c.Machines.Kill(host, testbed.PowerOff)
					c.Wait(settling, "the host is down", func() bool { return c.Status().Node(host).Health == "down" })
					l.await(1000)
				})
				var early, late []loadResult
				for _, r := range results {
					if r.err != nil {
						t.Logf("failed: %s sent at %+.2f s, after %.1f s", r.kind, r.began.Sub(off).Seconds(),
							r.took.Seconds())
					}
					if r.began.Sub(off) > target {
						late = append(late, r)
					} else {
						early = append(early, r)
					}
				}
				summarize(t, "until 3 s after the power-off of "+host, early)
				requireNoFailure(t, summarize(t, "later", late))
			}
		})
	}
}

func summarize(t *testing.T, what string, results []loadResult) []loadResult {
	failed, slowest := 0, time.Duration(0)
	for _, r := range results {
		if r.err != nil {
			failed++
		} else {
			slowest = max(slowest, r.took)
		}
	}
	t.Logf("%s: %d of %d failed, slowest success %s", what, failed, len(results), slowest.Round(time.Millisecond))
	return results
}

// TestSoak_Rebalancing moves a replica back to a host that has returned, without a failed request.
func TestSoak_Rebalancing(t *testing.T) {
	c := &cluster{testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 3, Grace: grace}), map[string]string{}}
	l := newReplicaLoad(t, c, 2)
	onHosts := func(n int) func() bool {
		return func() bool {
			all, hosts := instancesOf(&c.Client, l.app), make(map[string]bool)
			for _, in := range all {
				hosts[in.Node] = true
			}
			return len(all) == 4 && len(hosts) == n
		}
	}
	c.Machines.Cut("d1")
	c.Wait(settling, "the replicas fail over", onHosts(2))
	c.Machines.Heal("d1")
	c.WaitReady()
	requireNoFailure(t, l.during(250*time.Millisecond, func() {
		c.Wait(5*grace+settling, "the replicas are rebalanced", onHosts(3))
	}))
}
