package manager

import (
	"kiosc/cluster/msg"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/external/ldap"
	"kiosc/manager/external/oidc"
	"kiosc/manager/external/screenshot"
	"kiosc/manager/service"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/people"
	"kiosc/manager/web/gateway"
	"kiosc/proxy"
	"kiosc/webui"
)

func (m *Manager) newServices() *service.Services {
	cfg := service.Config{
		Node:         m.node,
		Health:       m.health,
		Sealer:       m.own.Keys,
		Site:         m.cfg.Site,
		Now:          func() *service.Settings { return &m.now().Site },
		Directories:  m.directories,
		OpenID:       m.openID,
		Operations:   m.operations,
		Cluster:      m.nodes,
		Tasks:        m.tasks,
		Resources:    m.hub,
		Rotations:    m.rotator,
		Content:      m.content,
		Recovery:     m.recovery().Report,
		Facts:        m.facts,
		Backups:      m.backups,
		Progress:     m.dispatcher,
		Usage:        m.usage,
		Images:       m.hub,
		ImageStore:   m.content.Await,
		Bundles:      m.bundles,
		ImageArchive: m.archive,
		CannotBuild:  m.cannotBuild,
		Hosts:        m.hub,
		Transfers:    m.hub,
		Reachable:    m.hub.Reachable,
		Resolve:      dispatch.Standalone,
		Snapshots:    m.snapshots,
		Reads:        m.reads,
		Moved:        m.visits.Moved,
		Address:      m.siteAddress(),
		Dir:          m.cfg.DataDir,
		Logger:       m.cfg.Logger,
	}
	if m.cfg.Browser != "" {
		screenshots := &gateway.Screenshots{
			Browser:       screenshot.New(m.cfg.Browser, m.cfg.Logger),
			Dialer:        gateway.Dialer{Hub: m.hub, Health: m.health},
			URL:           m.URL(),
			Site:          m.cfg.Web.Site,
			Apps:          m.cfg.Web.Apps,
			SessionCookie: proxy.CookiePrefix(m.cfg.Web.Site) + webui.SessionCookie,
			Logger:        m.cfg.Logger,
		}
		cfg.Screenshot = screenshots.Take
	}
	if m.cfg.With != nil {
		cfg.Check = func(values map[string]string) map[string]msg.Text {
			_, mistakes := m.cfg.With(values)
			return mistakes
		}
	}
	if m.cfg.OpenID != nil {
		cfg.OpenIDRules = m.cfg.OpenID.Rules
	}
	return service.New(cfg)
}

// openDirectories connects to no directory yet: one that is down keeps no manager from starting.
func (m *Manager) openDirectories() error {
	for _, c := range m.cfg.Directories {
		d, err := ldap.New(c.LDAP, m.cfg.Logger)
		if err != nil {
			return err
		}
		m.directories = append(m.directories, people.DirectoryWithRules{Directory: d, Rules: c.Rules})
		m.closers = append(m.closers, d.Close)
	}
	return nil
}

// openOpenID checks the settings of the provider. It asks it nothing: one that is down keeps no manager from starting.
func (m *Manager) openOpenID() (err error) {
	if m.cfg.OpenID == nil {
		return nil
	}
	provider := m.cfg.OpenID.Provider
	provider.Logger = m.cfg.Logger
	m.openID, err = oidc.New(provider)
	return err
}

// newNotices makes what sends notices while this manager leads.
func (m *Manager) newNotices() *notices.Sender {
	return notices.NewSender(notices.SenderConfig{
		Node:     m.node,
		Mail:     m.cfg.Site.Mail,
		Webhook:  m.cfg.Webhook,
		Address:  m.siteAddress(),
		Concerns: m.service.Checks.Concerns,
		Pace:     m.cfg.NoticePace,
		Logger:   m.cfg.Logger,
	})
}
