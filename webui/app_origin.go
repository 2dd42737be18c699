package webui

import (
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
)

const appOriginManual = "/manual/install#app-isolation"

// appOrigin returns the origin that all apps share; "" if that is the site's, or if apps have subdomains.
func (ui *UI) appOrigin(c *fiber.Ctx) string {
	if ui.opts.AppOrigin == nil {
		return ""
	}
	return ui.opts.AppOrigin(c)
}

// appSources returns the origins of apps for a Content-Security-Policy; "" if apps share the site's origin.
func (ui *UI) appSources(c *fiber.Ctx) string {
	if ui.opts.AppHosts != nil {
		return ui.opts.AppHosts.Sources()
	}
	return policySource(ui.appOrigin(c))
}

// policySource names an origin in a Content-Security-Policy, and is empty for an empty origin.
func policySource(text string) string {
	origin, err := url.Parse(text)
	if err != nil || origin.Host == "" {
		return ""
	}
	// A policy cannot name an IPv6 address or a host name with other characters.
	if strings.Trim(strings.ToLower(origin.Hostname()), "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" {
		return strings.TrimSuffix(origin.Scheme+"://*:"+origin.Port(), ":")
	}
	return origin.String()
}

// addAppOrigin warns if apps share the site's origin. Otherwise the page checks that the browser reaches the apps'
// origin, because the manager cannot see the firewalls, DNS records and reverse proxies in between.
func (ui *UI) addAppOrigin(c *fiber.Ctx, p *overviewPage) {
	switch sources := ui.appSources(c); {
	case sources == "":
		p.Concerns = append(p.Concerns, concern{"Apps share a browser origin with Kiosc, so every contributor is " +
			"trusted with every visitor's account. Turn on the setting KIOSC_SEPARATE_APP_ORIGIN.", appOriginManual})
	case ui.appOrigin(c) != "":
		p.AppOrigin = ui.appOrigin(c)
		c.Set(fiber.HeaderContentSecurityPolicy, c.GetRespHeader(fiber.HeaderContentSecurityPolicy)+
			"; connect-src 'self' "+sources)
	}
}
