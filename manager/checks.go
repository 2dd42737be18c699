package manager

import (
	"errors"

	"kiosc/cluster/blob/s3"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/checks"
)

// facts are this manager's input to the site's checks.
func (m *Manager) facts() (checks.Facts, error) {
	web, store := m.cfg.Web, m.content.Condition()
	snapshots, snapshotsErr := m.snapshots.Concerns()
	undelivered, noticesErr := m.notices.Undelivered()
	f := checks.Facts{
		Certificate: m.certificate != nil,
		// With ACME, the self-signed certificate is a fallback, which has its own warning.
		SelfSigned:         m.certificate != nil && m.acme == nil && m.certificate.IsSelfSigned(),
		AwaitsACME:         m.acme.Pending() && m.certificate != nil && m.certificate.IsSelfSigned(),
		Proxied:            len(web.TrustedProxies) > 0,
		SeparateOrigin:     m.appOrigin.Enabled(),
		Subdomains:         web.Apps != nil,
		MailServer:         m.cfg.Site.Mail != nil,
		Backups:            location(m.cfg.Backups.Dir),
		Store:              location(store.Location),
		StoreChecked:       store.Checked,
		StoreNeeded:        store.Needed,
		ScheduledSnapshots: m.content.ScheduledSnapshots(),
		ImageArchive:       m.content.ImageArchive(),
		StoreProblems:      store.Problems,
		SnapshotProblems:   snapshots,
		Undelivered:        undelivered,
	}
	if web.Site != nil {
		f.URL = web.Site.String()
	}
	return f, errors.Join(snapshotsErr, noticesErr)
}

func location(name string) checks.Location {
	return checks.Location{Name: name, Local: name != "" && !s3.Is(name) && !disk.IsRemote(name)}
}
