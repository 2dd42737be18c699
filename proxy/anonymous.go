package proxy

import (
	"net/url"
	"slices"
	"strings"
)

// genericFields replace the browser's own for an anonymous visitor. Some apps fail without them.
const genericFields = "User-Agent: Mozilla/5.0 (compatible)\r\nAccept-Language: en\r\n"

// revealing are the request fields that describe a visitor's browser, device, network or location, in addition to
// those of identifying. One that ends with a dash stands for all that begin so.
var revealing = []string{
	// Browsers
	"accept-charset", "accept-language", "device-memory", "dnt", "downlink", "dpr", "ect", "from", "priority", "rtt",
	"save-data", "sec-browsing-topics", "sec-ch-", "sec-gpc", "ua-", "user-agent", "viewport-width", "width",
	"x-chrome-", "x-client-", "x-device-", "x-operamini-", "x-uidh", "x-wap-profile",
	// Proxies, CDNs and TLS terminators
	"akamai-", "cdn-", "cf-", "client-cert", "client-cert-chain", "cloudfront-", "fastly-", "fly-", "geoip-", "ssl-",
	"via", "x-akamai-", "x-amzn-", "x-appengine-", "x-azure-", "x-bluecoat-", "x-country-", "x-envoy-", "x-geo-",
	"x-geoip-", "x-original-forwarded-for", "x-originating-ip", "x-proxyuser-ip", "x-ssl-",
	// Tracing
	"baggage", "traceparent", "tracestate", "x-b3-", "x-cloud-trace-context",
}

// reveals reports whether a request field could identify an anonymous visitor.
func (r *request) reveals(f field) bool {
	switch f.name {
	case "Referer": // apps need their own pages, for example for CSRF checks
		from, err := url.Parse(f.value)
		return err != nil || !SameOrigin(from.Scheme+"://"+from.Host, r.host)
	case "X-Requested-With": // Android adds the name of the app that embeds the browser
		return strings.Contains(f.value, ".")
	}
	return slices.ContainsFunc(revealing, func(known string) bool {
		return (len(f.name) == len(known) || known[len(known)-1] == '-') && hasCGIPrefix(f.name, known)
	})
}
