package proxy

import (
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
)

const tokenPrefix = "kiosc_"

// connectionNames returns the fields that Connection makes hop-by-hop besides
// those that always are.
func (f fields) connectionNames() (names []string) {
	for value := range f.values("Connection") {
		for part := range strings.SplitSeq(value, ",") {
			switch part = trim(part); {
			case strings.EqualFold(part, "keep-alive"), strings.EqualFold(part, "close"),
				strings.EqualFold(part, "upgrade"):
			default:
				names = append(names, textproto.CanonicalMIMEHeaderKey(part))
			}
		}
	}
	return names
}

// credentials reads what the request shows of its sender, who wants to see an app.
func (s *Server) credentials(req *request, id string) Credentials {
	who := Credentials{Session: s.session(req.fields), Token: token(req.fields), Address: req.address}
	if s.cfg.LinkCookie != "" {
		who.Link = cookieValue(req.fields, s.cfg.LinkCookie+id)
	}
	return who
}

// token is the API token that the request shows; empty for none.
func token(f fields) string {
	for line := range f.values("Authorization") {
		if token := kioscToken(line); token != "" {
			return token
		}
	}
	return ""
}

// kioscToken returns the token of an Authorization value that carries one.
func kioscToken(authorization string) string {
	if token := anyToken(authorization); strings.HasPrefix(token, tokenPrefix) {
		return token
	}
	return ""
}

// anyToken returns what an Authorization value has behind the words that stand before Kiosc's tokens, and before those
// of many apps; empty behind any other word.
func anyToken(authorization string) string {
	end := strings.IndexAny(authorization, " \t")
	if end < 0 {
		return ""
	}
	scheme, token := authorization[:end], trim(authorization[end:])
	if strings.EqualFold(scheme, "token") || strings.EqualFold(scheme, "bearer") {
		return token
	}
	return ""
}

// isKioscs tells whether an Authorization value is for Kiosc, and not for the app.
func (s *Server) isKioscs(authorization string) bool {
	return kioscToken(authorization) != "" || s.cfg.MovedToken != nil && s.cfg.MovedToken(anyToken(authorization))
}

// appHead makes the head that the app gets.
func (x *exchange) appHead(b []byte) []byte {
	r := x.req
	b = append(append(append(append(b, r.method...), ' '), x.rest...), " HTTP/1.1\r\n"...)
	b = appendField(b, "Host", r.host)
	named := r.fields.connectionNames()
	for _, f := range r.fields {
		if isHopByHop(f.name) || isUntrusted(f.name) || hasCGIPrefix(f.name, "kiosc-") ||
			slices.Contains(named, f.name) || x.target.Anonymous && r.reveals(f) {
			continue
		}
		switch f.name {
		case "Cookie":
			if f.value = x.s.foreignCookies(f.value); f.value == "" {
				continue
			}
		case "Authorization":
			if f.value == "" || x.s.isKioscs(f.value) {
				continue
			}
		case "Destination":
			f.value = x.unscopeURL(f.value)
		case "If":
			f.value = bracketed(f.value, x.unscopeURL)
		}
		b = f.appendTo(b)
	}
	if r.fields.hasToken("Te", "trailers") {
		b = appendField(b, "Te", "trailers")
	}
	switch upgrade := r.upgrade(); {
	case upgrade != "":
		b = appendField(appendField(b, "Connection", "Upgrade"), "Upgrade", upgrade)
	case !x.backend.canRest():
		b = appendField(b, "Connection", "close")
	}
	switch {
	case r.length == chunked:
		for v := range r.fields.values("Trailer") {
			b = appendField(b, "Trailer", v)
		}
		b = appendField(b, "Transfer-Encoding", "chunked")
	case r.length > 0 || r.method == http.MethodPost || r.method == http.MethodPut || r.method == http.MethodPatch:
		b = appendField(b, "Content-Length", strconv.FormatInt(r.length, 10))
	}
	b = x.target.appendVisitor(b)
	if x.prefix != "" {
		b = appendField(b, "X-Forwarded-Prefix", x.prefix)
	}
	b = appendField(b, "X-Forwarded-Proto", r.scheme)
	if r.host != "" {
		b = appendField(b, "X-Forwarded-Host", r.host)
	}
	if x.target.Anonymous {
		b = append(b, genericFields...)
	} else {
		b = appendField(b, "X-Forwarded-For", r.address)
	}
	return append(r.id.appendTo(b), "\r\n"...)
}

// appendVisitor says who the visitor is, in UTF-8. docs/instances.md#user-identity has it for the people who write
// apps.
func (t *Target) appendVisitor(b []byte) []byte {
	user, role := oneLine(t.User), oneLine(t.Role)
	b = appendField(b, "X-Forwarded-User", user)
	if t.UserUUID != "" {
		b = appendField(b, "X-Forwarded-User-Uuid", t.UserUUID)
	}
	if role != "" {
		b = appendField(b, "X-Forwarded-Role", role)
	}
	if t.Email != "" {
		b = appendField(b, "X-Forwarded-Email", oneLine(t.Email))
	}
	if t.ShinyProxy {
		b = appendField(appendField(b, "X-SP-UserId", user), "X-SP-UserGroups", role)
	}
	return b
}

func oneLine(v string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return -1
		}
		return r
	}, v)
}

// appendForClient adds those of an app's fields that a browser gets.
func (x *exchange) appendForClient(b []byte, all fields) []byte {
	named := all.connectionNames()
	for _, f := range all {
		if isHopByHop(f.name) || isOverreaching(f.name, x.prefix) || f.name == "Content-Length" || f.name == idField ||
			slices.Contains(named, f.name) {
			continue
		}
		switch f.name {
		case "Set-Cookie":
			if f.value = x.s.scopeCookie(f.value, x.prefix); f.value == "" {
				continue
			}
		case "Location", "Content-Location":
			f.value = x.scopeURL(f.value)
		case "Refresh":
			f.value = x.scopeRefresh(f.value)
		case "Link":
			f.value = bracketed(f.value, x.scopeURL)
		case openerPolicyField:
			if !x.allowsOpenerPolicy() {
				continue
			}
		}
		b = f.appendTo(b)
	}
	if x.fetchDest != "" { // or a script could put a service worker into the cache, and register it from there
		b = appendField(b, "Vary", "Sec-Fetch-Dest")
	}
	if x.cookie != "" {
		b = appendField(b, "Set-Cookie", x.cookie)
	}
	return b
}

// isForeign tells whether another origin's page makes the browser send this
// request. It is asked about requests that change something and WebSockets,
// to which browsers add cookies whatever page they come from; they never add
// tokens. The other subdomains of a site are the same site for SameSite.
func (r *request) isForeign() bool {
	upgrade := r.fields.get("Upgrade") != ""
	switch r.method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		if !upgrade {
			return false
		}
	}
	if site := r.fields.get("Sec-Fetch-Site"); site != "" {
		return !isOwn(site)
	}
	for origin := range r.fields.values("Origin") {
		if origin == "null" && !upgrade {
			continue // also a form of the app itself, where its pages tell no referrer
		}
		if !SameOrigin(origin, r.host) {
			return true
		}
	}
	return false
}

// isForeignToApp is the stricter rule at an app's own host: pages of other
// origins may lead there but load nothing from there in the visitor's name.
func (r *request) isForeignToApp() bool {
	if r.isForeign() {
		return true
	}
	site := r.fields.get("Sec-Fetch-Site")
	return site != "" && !isOwn(site) && r.fields.get("Sec-Fetch-Mode") != "navigate"
}

// isOwn tells whether Sec-Fetch-Site names the request's own origin, or nobody
// but the visitor.
func isOwn(site string) bool { return site == "same-origin" || site == "none" }
