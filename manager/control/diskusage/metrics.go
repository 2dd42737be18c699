package diskusage

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/state"
)

// cacheFor limits the cost of scrapes, each of which would read every size.
const cacheFor = 5 * time.Second

var (
	labels    = []string{"node", "project", "kind"}
	usedBytes = prometheus.NewDesc("kiosc_disk_usage_bytes",
		"Disk space used by a project's volumes or writable layers on a Docker host.", labels, nil)
	overLimit = prometheus.NewDesc("kiosc_disk_over_limit",
		"Number of a project's volumes or writable layers on a Docker host that exceed their limits.", labels, nil)
)

// Collectors returns the metrics, which every manager has.
func (c *Collector) Collectors() []prometheus.Collector {
	return []prometheus.Collector{&totals{of: c}}
}

type totals struct {
	of *Collector

	mu     sync.Mutex
	readAt time.Time
	cached []prometheus.Metric
}

// Describe implements prometheus.Collector.
func (*totals) Describe(to chan<- *prometheus.Desc) {
	to <- usedBytes
	to <- overLimit
}

// Collect implements prometheus.Collector.
func (t *totals) Collect(to chan<- prometheus.Metric) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.readAt) >= cacheFor {
		if err := t.of.Node.Store().View(t.read); err != nil {
			t.of.Logger.Error("reading disk usage for metrics", "error", err)
		}
	}
	for _, metric := range t.cached {
		to <- metric
	}
}

func (t *totals) read(tx *state.Tx) error {
	t.readAt, t.cached = time.Now(), nil
	all, err := tx.DiskTotals()
	if err != nil {
		return err
	}
	for share, total := range all {
		node, known, err := tx.Node(share.Node)
		if err != nil {
			return err
		}
		if !known {
			continue
		}
		values := []string{node.Name, share.Project, "volume"}
		if share.Layers {
			values[2] = "layer"
		}
		t.cached = append(t.cached,
			prometheus.MustNewConstMetric(usedBytes, prometheus.GaugeValue, float64(total.Bytes), values...),
			prometheus.MustNewConstMetric(overLimit, prometheus.GaugeValue, float64(total.OverLimit), values...))
	}
	return nil
}
