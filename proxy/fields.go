package proxy

import "strings"

// isHopByHop finds fields of one connection; names are in canonical form.
func isHopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection",
		"Te", "Trailer", "Transfer-Encoding", "Upgrade", "Http2-Settings":
		return true
	}
	return false
}

// scope is where an app may not send a response field.
type scope int

const (
	anywhere scope = iota + 1
	// sharedOrigin is below Prefix, where all apps and Kiosc are one origin.
	sharedOrigin
)

// overreaching are the response fields that would act on more than the app:
// docs/internals/isolation.md has the reason for each. Names are in canonical form.
var overreaching = map[string]scope{
	// The domain, or the host with all its ports.
	"Alt-Svc":                     anywhere,
	"Clear-Site-Data":             anywhere,
	"Expect-Ct":                   anywhere,
	"Nel":                         anywhere,
	"Public-Key-Pins":             anywhere,
	"Public-Key-Pins-Report-Only": anywhere,
	"Report-To":                   anywhere,
	"Strict-Transport-Security":   anywhere,
	// The origin.
	"Accept-Ch":                   sharedOrigin,
	"Critical-Ch":                 sharedOrigin,
	"Origin-Agent-Cluster":        sharedOrigin,
	"Reporting-Endpoints":         sharedOrigin,
	"Secure-Session-Registration": sharedOrigin,
	"Service-Worker-Allowed":      sharedOrigin,
	"Set-Login":                   sharedOrigin,
	"Speculation-Rules":           sharedOrigin,
	"Use-As-Dictionary":           sharedOrigin,
	// A reverse proxy in front of Kiosc, which would answer with a file or
	// another address of its own.
	"X-Accel-Charset":          anywhere,
	"X-Accel-Expires":          anywhere,
	"X-Accel-Limit-Rate":       anywhere,
	"X-Accel-Redirect":         anywhere,
	"X-Lighttpd-Send-File":     anywhere,
	"X-Lighttpd-Send-Tempfile": anywhere,
	"X-Litespeed-Location":     anywhere,
	"X-Reproxy-File":           anywhere,
	"X-Reproxy-Url":            anywhere,
	"X-Sendfile":               anywhere,
	"X-Sendfile-Temporary":     anywhere,
	"X-Sendfile2":              anywhere,
}

// ownPrefix begins the names of Kiosc's own fields, in canonical form.
const ownPrefix = "Kiosc-"

// isOverreaching finds the response fields that an app may not send to where
// prefix says that it is.
func isOverreaching(name, prefix string) bool {
	switch overreaching[name] {
	case anywhere:
		return true
	case sharedOrigin:
		return prefix != ""
	}
	return strings.HasPrefix(name, ownPrefix)
}

// identifying are the request fields by which portals and proxies tell apps who
// the user is, where the request came from and what it is called. One that ends
// with a dash stands for all that begin so.
var identifying = []string{
	"cf-access-", "cf-connecting-", "client-ip", "fastly-client-ip", "forwarded", "remote-", "true-client-ip",
	"x-amzn-oidc-", "x-auth-request-", "x-authenticated-", "x-authentik-", "x-client-ip", "x-cluster-client-ip",
	"x-forwarded-", "x-goog-authenticated-", "x-goog-iap-", "x-jwt-assertion", "x-ms-client-principal",
	"x-ms-client-principal-", "x-ms-token-", "x-real-ip", "x-remote-", "x-request-id", "x-shib-", "x-sp-", "x-webauth-",
}

// identifyingBy has the names of identifying by their first letter.
var identifyingBy = func() (by [256][]string) {
	for _, name := range identifying {
		by[name[0]] = append(by[name[0]], name)
	}
	return by
}()

// isUntrusted finds the request fields that a client can't be believed.
// Underscores count as dashes because CGI and WSGI make both the same.
func isUntrusted(name string) bool {
	if name == "" {
		return false
	}
	for _, known := range identifyingBy[name[0]|0x20] {
		if (len(name) == len(known) || known[len(known)-1] == '-') && hasCGIPrefix(name, known) {
			return true
		}
	}
	return false
}

// hasCGIPrefix compares as CGI sees names; prefix has small letters and dashes.
func hasCGIPrefix(name, prefix string) bool {
	if len(name) < len(prefix) {
		return false
	}
	for i := range len(prefix) {
		c := name[i]
		switch {
		case c >= 'A' && c <= 'Z':
			c += 'a' - 'A'
		case c == '_':
			c = '-'
		}
		if c != prefix[i] {
			return false
		}
	}
	return true
}
