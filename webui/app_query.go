package webui

import (
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/spec"
)

// barPath is the page that shows an app below a bar. Its query parameter "to" has the app's own path and query.
const barPath = ".kiosc/bar"

// appTarget is a URL in an app. Its query stays encoded as it was received, because only the app knows its syntax.
type appTarget struct {
	bar                   string // the URL of the bar, if the app is shown below one
	path, query, fragment string
}

func parseAppTarget(address string) (t appTarget) {
	address, t.fragment, _ = strings.Cut(address, "#")
	t.path, t.query, _ = strings.Cut(address, "?")
	if strings.HasSuffix(t.path, "/"+barPath) {
		outer, _ := url.ParseQuery(t.query)
		path, query, _ := strings.Cut(outer.Get("to"), "?")
		t.bar, t.path, t.query = t.path, path, joinQueries(query, withoutKeys(t.query, "to"))
	}
	return t
}

// withValues replaces the query's pairs for these parameters.
func (t appTarget) withValues(values map[string]string) appTarget {
	t.query = joinQueries(t.withoutValues(values).query, spec.QueryOfValues(values))
	return t
}

func (t appTarget) withoutValues(values map[string]string) appTarget {
	for name := range values {
		t.query = withoutKeys(t.query, spec.ValuePrefix+name)
	}
	return t
}

func (t appTarget) String() string {
	address := withQuery(t.path, t.query)
	switch {
	case t.bar != "" && address == "":
		address = t.bar
	case t.bar != "":
		address = t.bar + "?to=" + url.QueryEscape("/"+strings.TrimPrefix(address, "/"))
	}
	if t.fragment != "" {
		address += "#" + t.fragment
	}
	return address
}

func rawQuery(c *fiber.Ctx) string { return string(c.Request().URI().QueryString()) }

func withQuery(path, query string) string {
	if query == "" {
		return path
	}
	return path + "?" + query
}

func joinQueries(queries ...string) string {
	return strings.Join(slices.DeleteFunc(queries, func(q string) bool { return q == "" }), "&")
}

func withoutKeys(query string, keys ...string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		key, _ = url.QueryUnescape(key)
		return slices.Contains(keys, key)
	}), "&")
}
