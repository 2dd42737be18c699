package checks

import (
	"errors"
	"strings"

	"kiosc/cluster/state"
)

// anyImage is from a registry that cannot exist, so only a list that allows everything admits it.
const anyImage = "registry.invalid/any/image:1"

// hardening checks the policies of the hardening checklist.
func (v *survey) hardening() error {
	return v.Store.View(func(tx *state.Tx) error {
		everything, imagesErr := tx.ImageAllowed(anyImage)
		q, _, quotaErr := tx.SiteQuota()
		network, networkErr := tx.SiteNetwork()
		if everything {
			v.fail("image-allow-list", adminPages+"images", "Contributors can run any image.")
		}
		const quotasPage = adminPages + "quotas"
		if q.Defaults.MilliCPUs == 0 && q.MilliCPUs == nil {
			v.fail("resource-limits", quotasPage, "The site has no default CPU limit or quota, so one app can use "+
				"all CPUs of its host.", "cpu")
		}
		if q.Defaults.MemoryBytes == 0 && q.MemoryBytes == nil {
			v.fail("resource-limits", quotasPage, "The site has no default memory limit or quota, so one app can use "+
				"all memory of its host.", "memory")
		}
		if q.Volume == (state.SizeLimit{}) {
			v.fail("disk-limits", quotasPage, "Volumes have no size limit, so one app can fill its host's disk.",
				"volume")
		}
		if q.Layer == (state.SizeLimit{}) {
			v.fail("disk-limits", quotasPage, "Writable layers have no size limit, so one app can fill its host's "+
				"disk.", "layer")
		}
		const networkPage = adminPages + "network"
		if !network.Egress.Restricted {
			v.fail("egress-default", networkPage, "The default egress policy is open, so apps can connect to your "+
				"network and the internet.")
		}
		if !network.ProtectHosts {
			v.fail("host-protection", networkPage, "Apps are blocked only from their own Docker host, not from others.")
		}
		return errors.Join(imagesErr, quotaErr, networkErr)
	})
}

// setup checks the manager's origins, TLS and mail.
func (v *survey) setup() error {
	f := v.facts
	if f == nil {
		v.unknown(notKnownYet, "app-origin", "app-subdomains", "tls", "tls-self-signed", "mail-server", "mail-delivery")
		return nil
	}
	if !f.Subdomains && !f.SeparateOrigin {
		v.fail("app-origin", settingsPage, "Apps share a browser origin with Kiosc, so every contributor is trusted "+
			"with every visitor's account.")
	}
	if !f.Subdomains {
		v.fail("app-subdomains", "", "Apps have no subdomains, so browsers do not separate them from each other.")
	}
	switch {
	case f.Certificate || strings.HasPrefix(f.URL, "https://"):
	case f.Proxied && f.URL == "":
		v.unknown("Set KIOSC_URL, so that Kiosc knows whether the reverse proxy provides TLS.", "tls")
	default:
		v.fail("tls", "", "This site does not use TLS (HTTPS), so passwords and app data are sent unencrypted.")
	}
	if !f.Certificate && (f.Proxied || strings.HasPrefix(f.URL, "https://")) {
		v.unknown("Kiosc cannot check the certificate of a reverse proxy.", "web-certificate")
	}
	if f.SelfSigned && !f.Proxied { // a reverse proxy has its own certificate
		v.fail("tls-self-signed", "", "The TLS certificate is self-signed, so browsers show a warning.")
	} else if f.AwaitsACME && !f.Proxied { // web-certificate reports the failure
		v.unknown("Browsers get a self-signed certificate until ACME has issued one.", "tls-self-signed")
	}
	if !f.MailServer {
		v.fail("mail-server", "", "This site has no mail server, so notifications and invitations are not emailed.")
	}
	for _, c := range f.Undelivered { // the sender notifies of these itself, through the channels that still work
		v.fail("mail-delivery", "", c.Text)
	}
	return nil
}
