package membership

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

var (
	hosts = prometheus.NewDesc("kiosc_nodes", "Number of Docker hosts, by health and availability.",
		[]string{"health", "availability"}, nil)
	differing = prometheus.NewDesc("kiosc_settings_differing",
		"Number of other managers with a different value for a setting that must be the same on all "+
			"managers.", []string{"setting"},
		nil)
)

// ofHosts are the metrics that each Docker host has, as this manager knows it.
var ofHosts = []struct {
	desc *prometheus.Desc
	of   func(*site.NodeStatus) float64
	// known tells whether there is a value; nil for always.
	known func(*site.NodeStatus) bool
}{
	{
		desc: ofHost("warnings", "Number of warnings about a Docker host; \"kiosc cluster status\" shows them."),
		of:   func(n *site.NodeStatus) float64 { return float64(len(n.Warnings)) },
	},
	{
		desc:  ofHost("last_contact_timestamp_seconds", "Time of the last contact with a Docker host."),
		of:    func(n *site.NodeStatus) float64 { return seconds(*n.LastContact) },
		known: func(n *site.NodeStatus) bool { return n.LastContact != nil },
	},
	{
		desc: ofHost("containers", "Number of containers placed on a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return float64(n.Containers) },
	},
	{
		desc: ofHost("active_containers", "Number of containers that are running or starting on a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return float64(n.Active) },
	},
	{
		desc: ofHost("cpus", "Number of CPUs of a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return float64(n.CPUs) },
	},
	{
		desc: ofHost("reserved_cpus", "CPUs reserved by containers on a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return n.ReservedCPUs },
	},
	{
		desc: ofHost("memory_bytes", "Total memory of a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return float64(n.MemoryBytes) },
	},
	{
		desc: ofHost("reserved_memory_bytes", "Memory reserved by containers on a Docker host."),
		of:   func(n *site.NodeStatus) float64 { return float64(n.ReservedBytes) },
	},
	{
		desc:  ofHost("disk_free_bytes", "Free disk space for a Docker host's images and containers."),
		of:    func(n *site.NodeStatus) float64 { return float64(n.DiskFree) },
		known: func(n *site.NodeStatus) bool { return n.DiskSize > 0 },
	},
	{
		desc:  ofHost("disk_size_bytes", "Size of the disk with a Docker host's images and containers."),
		of:    func(n *site.NodeStatus) float64 { return float64(n.DiskSize) },
		known: func(n *site.NodeStatus) bool { return n.DiskSize > 0 },
	},
}

// Of Docker hosts only the leader knows these.
var (
	leases = ofHost("lease_expiry_timestamp_seconds", "Expiry time of a Docker host's lease, after which it stops "+
		"serving apps unless a manager renews it.")
	lastUsage = ofHost("figures_timestamp_seconds", "Time of a Docker host's last resource usage report.")
)

func ofHost(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kiosc_node_"+name, help, []string{"node"}, nil)
}

func seconds(at time.Time) float64 { return float64(at.UnixMilli()) / 1000 }

// Collectors are the metrics of the other nodes as this manager sees them, for a registry of Prometheus.
func (n *Controller) Collectors() []prometheus.Collector { return []prometheus.Collector{collector{n}} }

type collector struct{ *Controller }

// Describe tells what Collect gives.
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{hosts, differing, leases, lastUsage} {
		to <- d
	}
	for _, m := range ofHosts {
		to <- m.desc
	}
}

// Collect looks at the cluster.
func (c collector) Collect(to chan<- prometheus.Metric) {
	cluster, err := c.Cluster()
	if err != nil {
		c.logger.Error("cannot read the nodes for metrics", "error", err)
		return
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	type kind struct{ health, availability string }
	count := make(map[kind]int)
	// shown also where there is none
	for _, health := range []string{string(state.Ready), string(state.Down), noDocker} {
		count[kind{health, string(state.Active)}] = 0
	}
	until, told := c.cfg.Dispatcher.Leases(), c.cfg.LastUsage()
	for _, node := range cluster.Nodes {
		if node.Role != string(state.AgentNode) {
			continue
		}
		count[kind{node.Health, node.Availability}]++
		for _, m := range ofHosts {
			if m.known == nil || m.known(&node) {
				gauge(m.desc, m.of(&node), node.Name)
			}
		}
		if at, known := until[node.ID]; known {
			gauge(leases, seconds(at), node.Name)
		}
		if at, known := told[node.ID]; known {
			gauge(lastUsage, seconds(at), node.Name)
		}
	}
	for k, n := range count {
		gauge(hosts, float64(n), k.health, k.availability)
	}
	for _, d := range c.differences() {
		gauge(differing, float64(len(d.others)), d.setting)
	}
}
