package recovery

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/manager/service/site"
)

// reportLife keeps frequent scrapes from reading all volumes and listing the backups each time.
const reportLife = 30 * time.Second

var (
	recoverableMetric = prometheus.NewDesc("kiosc_recoverable",
		"1 if the latest backup and the content store could bring everything back.", nil, nil)
	totalMetric = prometheus.NewDesc("kiosc_recovery_objects", "Volumes and published versions.",
		[]string{"kind"}, nil)
	safeMetric = prometheus.NewDesc("kiosc_recovery_objects_recoverable",
		"Volumes and published versions that are recoverable.", []string{"kind"}, nil)
	verifiedMetric = prometheus.NewDesc("kiosc_store_verified_timestamp_seconds",
		"Time of the last verification of the content store; 0 if there has been none.", nil, nil)
)

// Collectors returns the metrics of the report.
func (r *Reporter) Collectors() []prometheus.Collector {
	return []prometheus.Collector{&collector{reporter: r}}
}

type collector struct {
	reporter *Reporter

	mu     sync.Mutex
	report *site.Recovery
	at     time.Time
}

func (*collector) Describe(to chan<- *prometheus.Desc) {
	for _, metric := range []*prometheus.Desc{recoverableMetric, totalMetric, safeMetric, verifiedMetric} {
		to <- metric
	}
}

func (c *collector) Collect(to chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > reportLife {
		report, err := c.reporter.Report(context.Background()) // its waits have deadlines
		if err != nil {
			c.reporter.Logger.Error("the recovery summary could not be computed", "error", err)
			return
		}
		c.report, c.at = report, time.Now()
	}
	gauge := func(metric *prometheus.Desc, value int64, labels ...string) {
		to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, float64(value), labels...)
	}
	r := c.report
	gauge(recoverableMetric, int64(1-min(1, len(r.Exceptions))))
	gauge(totalMetric, int64(r.Volumes), "volume")
	gauge(totalMetric, int64(r.Versions), "version")
	gauge(safeMetric, int64(r.RecoverableVolumes), "volume")
	gauge(safeMetric, int64(r.RecoverableVersions), "version")
	gauge(verifiedMetric, max(0, r.VerifiedAt.Unix()))
}
