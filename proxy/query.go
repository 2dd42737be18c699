package proxy

import (
	"slices"
	"strings"
)

// query returns Credentials.Query for a request.
func (at location) query(req *request) string {
	target := at.rest
	if framed, barred := barredTarget(target); barred {
		target = framed
	}
	_, query, _ := strings.Cut(target, "?")
	page, pageQuery, found := strings.Cut(req.fields.get("Referer"), "?")
	if !found {
		return query
	}
	if _, path, ours := req.splitURL(page); !ours || !isBelow(path, at.prefix) {
		return query
	}
	// The keys of the request override those of its page.
	keys := make(map[string]bool)
	for pair := range strings.SplitSeq(query, "&") {
		keys[keyOf(pair)] = true
	}
	inherited := slices.DeleteFunc(strings.Split(pageQuery, "&"), func(pair string) bool { return keys[keyOf(pair)] })
	return query + "&" + strings.Join(inherited, "&")
}

func keyOf(pair string) string {
	key, _, _ := strings.Cut(pair, "=")
	return key
}
