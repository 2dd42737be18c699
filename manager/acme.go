package manager

import (
	"context"
	"crypto/tls"
	"time"

	"kiosc/manager/control/tasks"
	"kiosc/manager/web/acme"
	"kiosc/proxy"
)

// openACME gets certificates from a CA, if one is set.
func (m *Manager) openACME() {
	web := m.cfg.Web
	if web.ACME.Directory == "" {
		return
	}
	names := []string{web.Site.Hostname()}
	if web.Apps != nil {
		names = append(names, "*."+web.Apps.Domain())
	}
	m.acme = acme.New(acme.Config{
		Settings:  web.ACME,
		Names:     names,
		PlainHTTP: m.plain != nil,
		Node:      m.node,
		Keys:      m.own.Keys,
		Version:   m.cfg.Version,
		Logger:    m.cfg.Logger,
	})
}

// tlsConfig shows the certificates of a CA where there are any, else the manager's own or that of the files.
func (m *Manager) tlsConfig() *tls.Config {
	config := m.certificate.TLSConfig()
	if m.cfg.Web.ACME.Directory == "" {
		return config
	}
	config.NextProtos = append(config.NextProtos, proxy.ChallengeProtocol)
	own := config.GetCertificate
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if got, err := m.acme.Get(hello); got != nil || err != nil {
			return got, err
		}
		return own(hello)
	}
	return config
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

func (m *Manager) certificatesTask() []tasks.Task {
	if m.acme == nil {
		return nil
	}
	return []tasks.Task{{Name: acme.TaskName, Schedule: "30s", Timeout: 3 * acme.Timeout,
		About: "Gets the web port's certificates from the certificate authority, and renews them in time.",
		Run: func(ctx context.Context) (string, error) {
			return m.acme.Renew(ctx, tasks.Asked(ctx))
		}}}
}
