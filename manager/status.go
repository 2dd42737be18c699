package manager

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
	"kiosc/manager/external/metrics"
	"kiosc/manager/node/datadir"
)

// warnings are sentences for operators about this manager, of all parts that have any. They are asked for every second,
// so none may take long or wait for anything.
func (m *Manager) warnings() (w wire.Warnings) {
	w.Add(wire.TopicDisk, m.disk.Warnings()...)
	w.Add(wire.TopicSettings, m.nodes.Different()...)
	w.Add(wire.TopicClock, m.nodes.ClockWarnings()...)
	w.Add(wire.TopicWebCertificate, m.certificate.Warnings(time.Now())...)
	w.Add(wire.TopicWebCertificate, m.acme.Warnings(time.Now())...)
	m.addAppOriginWarnings(&w)
	w.Add(wire.TopicKeys, m.rotator.Warnings(time.Now())...)
	w.Add(wire.TopicSetup, m.snapshots.Warnings()...)
	return w
}

func (m *Manager) maintenanceMetrics() metrics.Maintenance {
	source := metrics.Maintenance{
		Warnings:    func() []msg.Text { return m.warnings().Texts },
		LastBackup:  func() (time.Time, error) { return datadir.LastBackup(m.cfg.DataDir) },
		Credentials: m.own.Credentials,
		Logger:      m.cfg.Logger,
	}
	if m.certificate != nil {
		source.WebExpiry = m.certificateEnds
	}
	return source
}

// certificateEnds is until when the web port's certificates are valid.
func (m *Manager) certificateEnds() time.Time {
	if m.acme != nil {
		if end := m.acme.Ends(); !end.IsZero() {
			return end
		}
	}
	return m.certificate.Ends()
}
