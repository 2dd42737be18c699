package metrics

import (
	"log/slog"
	"time"

	"kiosc/cluster/pki"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/msg"
)

// Maintenance is the Source of metrics about warnings, backups and certificate expiry.
type Maintenance struct {
	Warnings    func() []msg.Text
	LastBackup  func() (time.Time, error)
	Credentials *pki.Credentials
	// WebExpiry returns when the web port's certificate expires. It is nil without TLS.
	WebExpiry func() time.Time
	Logger    *slog.Logger
}

// Collectors are for a registry of Prometheus.
func (m Maintenance) Collectors() []prometheus.Collector {
	gauge := func(name, help string, labels prometheus.Labels, of func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, of)
	}
	ends := func(which string, of func() time.Time) prometheus.Collector {
		return gauge("kiosc_certificate_expiry_timestamp_seconds", "When a certificate expires: this manager's own, "+
			"that of its web port, or that of the cluster's CA.",
			prometheus.Labels{"certificate": which}, func() float64 { return float64(of().Unix()) })
	}
	all := []prometheus.Collector{
		gauge("kiosc_warnings", "Warnings about this manager; \"kiosc cluster status\" shows them.", nil,
			func() float64 { return float64(len(m.Warnings())) }),
		gauge("kiosc_backup_last_timestamp_seconds", "When the last backup was taken through this manager; 0 for "+
			"never.", nil, func() float64 {
			last, err := m.LastBackup()
			if err != nil {
				m.Logger.Warn("when the last backup was taken is not known", "error", err)
			}
			return float64(max(0, last.Unix()))
		}),
		ends("node", func() time.Time { return m.Credentials.Identity().Certificate.Leaf.NotAfter }),
		ends("ca", func() time.Time { return m.Credentials.Identity().CAs[0].NotAfter }),
	}
	if m.WebExpiry != nil {
		all = append(all, ends("web", m.WebExpiry))
	}
	return all
}
