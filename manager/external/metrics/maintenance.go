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
		return gauge("kiosc_certificate_expiry_timestamp_seconds", "Expiration time of a certificate: this manager's "+
			"node certificate, its web certificate, or the cluster CA.",
			prometheus.Labels{"certificate": which}, func() float64 { return float64(of().Unix()) })
	}
	all := []prometheus.Collector{
		gauge("kiosc_warnings", "Number of warnings about this manager; \"kiosc cluster status\" lists them.", nil,
			func() float64 { return float64(len(m.Warnings())) }),
		gauge("kiosc_backup_last_timestamp_seconds", "Time of the last backup taken through this manager, or 0 if "+
			"there is none.", nil, func() float64 {
			last, err := m.LastBackup()
			if err != nil {
				m.Logger.Warn("reading the time of the last backup failed", "error", err)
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
