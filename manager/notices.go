package manager

import (
	"context"

	"kiosc/manager/auth"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/site"
)

// newNotices makes what sends notices while this manager leads.
func (m *Manager) newNotices() *notices.Sender {
	return notices.NewSender(notices.SenderConfig{
		Node:     m.node,
		Mail:     m.cfg.Site.Mail,
		Webhook:  m.cfg.Webhook,
		Address:  m.siteAddress(),
		Concerns: m.concerns,
		Pace:     m.cfg.NoticePace,
		Logger:   m.cfg.Logger,
	})
}

// siteAddress is the address that operators have set for the site; empty for none.
func (m *Manager) siteAddress() string {
	if m.cfg.Web.Site == nil {
		return ""
	}
	return m.cfg.Web.Site.String()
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
	all, err := m.tasks.Tasks(ctx)
	return append(site.Concerns(status, all), site.AccountConcerns(undecided)...), err
}
