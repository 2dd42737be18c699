package manager

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/manager/node/datadir"
)

// warnings are sentences for operators about this manager, of all parts that have any. They are asked for every second,
// so none may take long or wait for anything.
func (m *Manager) warnings() []string {
	return slices.Concat(
		m.disk.Warnings(),
		m.nodes.Different(),
		m.nodes.ClockWarnings(),
		m.certificate.Warnings(time.Now()),
		m.acme.Warnings(time.Now()),
		m.keeper.Warnings(time.Now()),
	)
}

// upkeep are metrics of what operators have to take care of.
type upkeep struct{ *Manager }

// Collectors are for a registry of Prometheus.
func (u upkeep) Collectors() []prometheus.Collector {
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
			func() float64 { return float64(len(u.warnings())) }),
		gauge("kiosc_backup_last_timestamp_seconds", "When the last backup was taken through this manager; 0 for "+
			"never.", nil, func() float64 {
			last, err := datadir.LastBackup(u.cfg.DataDir)
			if err != nil {
				u.cfg.Logger.Warn("when the last backup was taken is not known", "error", err)
			}
			return float64(max(0, last.Unix()))
		}),
		ends("node", func() time.Time { return u.own.Credentials.Identity().Certificate.Leaf.NotAfter }),
		ends("ca", func() time.Time { return u.own.Credentials.Identity().CAs[0].NotAfter }),
	}
	if u.certificate != nil {
		all = append(all, ends("web", u.certificateEnds))
	}
	return all
}
