package webui

import (
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
)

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

// addAppOrigin has the page check that the browser reaches the apps' origin, because the manager cannot see the
// firewalls, DNS records and reverse proxies in between.
func (ui *UI) addAppOrigin(c *fiber.Ctx, p *overviewPage) {
	if sources := ui.appSources(c); sources != "" && ui.appOrigin(c) != "" {
		p.AppOrigin = ui.appOrigin(c)
		c.Set(fiber.HeaderContentSecurityPolicy, c.GetRespHeader(fiber.HeaderContentSecurityPolicy)+
			"; connect-src 'self' "+sources)
	}
}
