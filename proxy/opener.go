package proxy

import (
	"strconv"
	"strings"
)

// If apps share the site's origin, only Cross-Origin-Opener-Policy keeps an app's page from reading a Kiosc page that it
// opens in a window. The policy same-origin does not separate two pages that both have it, and an app can get it from
// its own response or from its service worker. A browser that lacks noopener-allow-popups therefore gets neither.
const openerPolicyField = "Cross-Origin-Opener-Policy"

// OpenerPolicy returns the Cross-Origin-Opener-Policy of Kiosc's pages for a browser. Browsers treat an unknown policy
// as none, so no value suits all of them.
func OpenerPolicy(userAgent string) string {
	if seversOpeners(userAgent) {
		return "noopener-allow-popups"
	}
	return "same-origin"
}

// seversOpeners reports whether a browser is known to support noopener-allow-popups, as Chromium does from version 131.
func seversOpeners(userAgent string) bool {
	_, version, _ := strings.Cut(userAgent, "Chrome/")
	major, _, _ := strings.Cut(version, ".")
	n, err := strconv.Atoi(major)
	return err == nil && n >= 131
}

// fetchDest is the browser's Sec-Fetch-Dest if the app shares the site's origin, and empty otherwise. Browsers send it
// only in secure contexts, outside of which they support neither opener policies nor service workers.
func (at location) fetchDest(req *request) string {
	if at.site != "" {
		return ""
	}
	return req.fields.get("Sec-Fetch-Dest")
}

// allowsOpenerPolicy reports whether an app's response may have its own opener policy. Scripts can set User-Agent on
// their own requests, but not on a navigation.
func (x *exchange) allowsOpenerPolicy() bool {
	return x.fetchDest == "" || x.fetchDest == "document" && seversOpeners(x.req.fields.get("User-Agent"))
}
