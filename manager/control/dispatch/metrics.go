package dispatch

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

// counts are what the leader does, for operators. Other managers have counted until they led last.
type counts struct {
	orders, ended, blocked *prometheus.CounterVec
	reclaimed              prometheus.Counter

	mu       sync.Mutex
	unplaced map[schedule.Obstacle]int // how many containers wait for a host, by what is against those there are
}

func newCounts() *counts {
	c := &counts{
		orders: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_orders_total",
			Help: "Number of orders that this manager has sent to Docker hosts."}, []string{"action"}),
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_actions_total",
			Help: "Number of container actions that finished while this manager was the leader: done, failed, or " +
				"host (a start that failed because of its Docker host and is retried on another)."},
			[]string{"action", "result"}),
		blocked: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_egress_blocked_total",
			Help: "Number of blocked connections and DNS lookups that Docker hosts reported while this manager was " +
				"the leader. The reason is policy, or protected for a Docker host, a manager or a link-local address."},
			[]string{"protocol", "reason"}),
		reclaimed: prometheus.NewCounter(prometheus.CounterOpts{Name: "kiosc_suspended_stopped_total",
			Help: "Number of suspended apps that were stopped to free memory while this manager was the leader."}),
	}
	for _, protocol := range []string{egress.TCP, egress.UDP, egress.ICMP, egress.DNS, egress.Other} {
		c.block(egress.Destination{Protocol: protocol}, 0)
		c.block(egress.Destination{Protocol: protocol, Protected: true}, 0)
	}
	for _, action := range []state.Action{state.Start, state.Stop, state.Restart, state.Pause, state.Unpause,
		state.Delete} {
		c.orders.WithLabelValues(string(action)) // a rate needs the 0 before the first
		c.ended.WithLabelValues(string(action), "done")
		c.ended.WithLabelValues(string(action), "failed")
	}
	return c
}

// end counts the end of an action.
func (c *counts) end(action state.Action, result string) {
	c.ended.WithLabelValues(string(action), result).Inc()
}

// block counts attempts to reach a valid destination.
func (c *counts) block(d egress.Destination, n uint32) {
	reason := "policy"
	if d.Protected {
		reason = "protected"
	}
	c.blocked.WithLabelValues(d.Protocol, reason).Add(float64(n))
}

func (c *counts) setUnplaced(now map[schedule.Obstacle]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unplaced = now
}

var unplaced = prometheus.NewDesc("kiosc_containers_unplaced", "Number of containers that no Docker host can run, by "+
	"reason. A container can count for several reasons. Only the leader reports them.",
	[]string{"reason"}, nil)

// Collectors are the dispatcher's metrics, for a registry of Prometheus.
func (d *Dispatcher) Collectors() []prometheus.Collector {
	return []prometheus.Collector{d.counts.orders, d.counts.ended, d.counts.blocked, d.counts.reclaimed,
		waiting{d.counts}}
}

type waiting struct{ *counts }

// Describe tells what Collect gives.
func (waiting) Describe(to chan<- *prometheus.Desc) { to <- unplaced }

// Collect has each reason, also where no container waits for it.
func (w waiting) Collect(to chan<- prometheus.Metric) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range schedule.Obstacles {
		to <- prometheus.MustNewConstMetric(unplaced, prometheus.GaugeValue, float64(w.unplaced[o]), string(o))
	}
}
