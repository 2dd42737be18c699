package manager

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/external/metrics"
	"kiosc/manager/node/datadir"
	"kiosc/manager/service/site"
)

// warnings are sentences for operators about this manager, of all parts that have any. They are asked for every second,
// so none may take long or wait for anything.
func (m *Manager) warnings() []msg.Text {
	return slices.Concat(
		m.disk.Warnings(),
		m.nodes.Different(),
		m.nodes.ClockWarnings(),
		m.certificate.Warnings(time.Now()),
		m.acme.Warnings(time.Now()),
		m.appOriginWarnings(),
		m.rotator.Warnings(time.Now()),
		m.snapshots.Warnings(),
	)
}

// concerns are what administrators should look at, as this manager sees it.
func (m *Manager) concerns(ctx context.Context) ([]site.Concern, error) {
	status, err := m.nodes.Cluster()
	if err != nil {
		return nil, err
	}
	undecided, err := m.service.People.DecisionsNeeded(auth.Operator())
	if err != nil {
		return nil, err
	}
	blocked, err := m.service.Images.BlockedByPush(auth.Operator())
	if err != nil {
		return nil, err
	}
	failing, err := m.snapshots.Concerns()
	if err != nil {
		return nil, err
	}
	damaged, err := m.service.Images.DamageConcerns(auth.Operator())
	if err != nil {
		return nil, err
	}
	all, err := m.tasks.Tasks(ctx)
	return slices.Concat(site.Concerns(status, all), site.AccountConcerns(undecided), failing, damaged,
		site.PushConcerns(blocked), site.StoreConcerns(m.content.Problems())), err
}

func (m *Manager) maintenanceMetrics() metrics.Maintenance {
	source := metrics.Maintenance{
		Warnings:    m.warnings,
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
