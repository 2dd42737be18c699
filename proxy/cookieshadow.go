package proxy

import (
	"net/http"
	"strings"
)

// withoutShadows rejects a request with two different session cookies, and deletes all but the one that Kiosc has set.
// Cookies ignore ports, so an app's script can add one with its own path or domain, which would put the user into
// someone else's account on some pages. It returns nil for other requests.
func (s *Server) withoutShadows(req *request) *answer {
	if !hasShadow(req.fields, s.cfg.SessionCookie) || token(req.fields) != "" {
		return nil
	}
	a := failure(req, http.StatusForbidden, "An app stored a login cookie in your browser, so this request was "+
		"blocked. Reload the page. If this message remains, clear your cookies for this site.")
	size := 0
	for _, where := range req.cookiePlacesAt(matchingPaths(req.target)) {
		for _, jar := range []string{"", "; Secure; Partitioned"} {
			if strings.TrimSuffix(where, "; Secure") == "; Path=/" && jar == "" {
				continue // Kiosc's own
			}
			line := s.cfg.SessionCookie + "=; Max-Age=0" + where + jar
			if size += len(line); size > maxShadows {
				return a
			}
			a.header.Add("Set-Cookie", line)
		}
	}
	return a
}

// maxShadows bounds the headers that delete shadows, in bytes. It fits into nginx's default buffer.
const maxShadows = 3 << 10

func hasShadow(f fields, cookie string) bool {
	first := cookieValue(f, cookie)
	for line := range f.values("Cookie") {
		for pair := range strings.SplitSeq(line, ";") {
			if name, value, _ := strings.Cut(trim(pair), "="); trim(name) == cookie && value != first {
				return true
			}
		}
	}
	return false
}

// maxCookiePath is the longest Path attribute that browsers accept, in bytes.
const maxCookiePath = 1024

// matchingPaths returns the paths of the cookies that a browser sends to a target, shortest first.
func matchingPaths(target string) []string {
	path, _, _ := strings.Cut(target, "?")
	path, _, _ = strings.Cut(path[:min(len(path), maxCookiePath)], ";")
	var paths []string
	for end := 1; end <= len(path); end++ {
		if end == len(path) || path[end] == '/' || path[end-1] == '/' {
			paths = append(paths, path[:end])
		}
	}
	return paths
}
