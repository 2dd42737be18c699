package proxy

import "strings"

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
	return query + "&" + pageQuery
}
