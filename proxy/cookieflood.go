package proxy

import (
	"iter"
	"net"
	"net/http"
	"slices"
	"strings"
)

const (
	// keptCookies is how many bytes of cookies a browser keeps that has sent
	// more than fit into a head.
	keptCookies = 16 << 10
	// maxExpired bounds the fields that delete cookies, in bytes: browsers
	// refuse an answer with a larger head than some 256 KiB.
	maxExpired = 128 << 10
)

// withoutCookies answers a browser that sends more cookies than fit into a
// head: scripts of apps can set any number for all of the origin, and of the
// domain, and its user would be shut out for good. The answer deletes the
// largest ones. It is nil for all other heads, of which the beginning is given.
func (s *Server) withoutCookies(c *client, head []byte) *answer {
	if head == nil {
		return nil
	}
	req, err := parseHead(string(head) + "\r\n\r\n")
	if err != nil || !req.isNavigation() {
		return nil
	}
	s.locate(c, req)
	names := largestCookies(req.fields.values("Cookie"))
	if len(names) == 0 {
		return nil
	}
	a := newAnswer(http.StatusRequestHeaderFieldsTooLarge)
	a.page("Too many cookies", "Apps stored more cookies than your browser can send. The largest ones have been "+
		"deleted, so you may need to log in to an app again.", req.target)
	s.speak(a, req)
	size := 0
	for _, name := range names {
		for _, where := range req.cookiePlaces() {
			line := name + "=; Max-Age=0" + where
			if size += len(line); size > maxExpired {
				return a
			}
			a.header.Add("Set-Cookie", line)
		}
	}
	return a
}

// largestCookies are the names of those without which the others take no more
// than keptCookies.
func largestCookies(lines iter.Seq[string]) (names []string) {
	var pairs []string
	total := 0
	for line := range lines {
		for pair := range strings.SplitSeq(line, ";") {
			pairs = append(pairs, trim(pair))
			total += len(pair)
		}
	}
	slices.SortStableFunc(pairs, func(a, b string) int { return len(b) - len(a) })
	for _, pair := range pairs {
		if total <= keptCookies {
			break
		}
		total -= len(pair)
		if name, _, ok := strings.Cut(pair, "="); ok && name != "" {
			names = append(names, name)
		}
	}
	return names
}

// cookiePlaces are the attributes with which a cookie may have been set that
// the request shows: a browser deletes one only where path and domain are the
// same.
func (r *request) cookiePlaces() []string {
	path, _, _ := strings.Cut(r.target, "?")
	paths := []string{"/"}
	if id, _, ok := split(path); ok {
		paths = append(paths, Prefix+id, Prefix+id+"/")
	}
	return r.cookiePlacesAt(paths)
}

// cookiePlacesAt combines paths with the domains whose cookies reach the request's host.
func (r *request) cookiePlacesAt(paths []string) (places []string) {
	host := r.host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	domains := []string{""}
	if net.ParseIP(strings.Trim(host, "[]")) == nil {
		for name := host; strings.Contains(name, "."); _, name, _ = strings.Cut(name, ".") {
			domains = append(domains, "; Domain="+name)
		}
	}
	secure := ""
	if r.scheme == "https" {
		secure = "; Secure"
	}
	for _, domain := range domains {
		for _, path := range paths {
			places = append(places, "; Path="+path+domain+secure)
		}
	}
	return places
}
