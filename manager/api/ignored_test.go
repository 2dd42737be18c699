package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIgnoredFields_CauseAWarning(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	update := "PATCH /containers/api/update/" + id
	const form, multipart = "application/x-www-form-urlencoded", "multipart/form-data; boundary=b"
	warning := func(route, contentType, body string) string {
		method, path, _ := strings.Cut(route, " ")
		got := s.as("root").and("Content-Type", contentType).send(method, path, body)
		require.Less(t, got.status, 300, "%s: %s", route, got.body)
		return got.header.Get("Warning")
	}
	part := func(name string) string {
		return "--b\r\nContent-Disposition: form-data; name=" + name + "\r\n\r\nx\r\n"
	}
	for _, c := range []struct{ route, contentType, body, ignored string }{
		{"POST /containers/api/create/" + s.Project, "",
			`{"title": "New", "repository": "nginx", "tag": "1", "memory_limt": 1}`, "memory_limt"},
		{update, "", `{"tag": "2", "command": null, "containertemplatesite": null}`, ""},
		{update, "", `{"state": "running", "Tag": null}`, "Tag, state"},
		{update, "", `{"a\r\n\"ü": 1}`, "a%0D%0A%22%C3%BC"},
		{update, form, "tag=3&tga=4", "tga"},
		{update, multipart, part("tag") + part("tga") + "--b--", "tga"},
		{"POST /containers/api/start/" + id, "", `{"wait": true}`, "wait"},
		{"PATCH /project/api/update/" + s.Project, "", `{"type": "PROJECT", "readme": null, "titel": "x"}`, "titel"},
		{"POST /kioscadmin/api/users/create", "", `{"username": "ben", "email": null, "admin": true}`, "admin"},
		{"POST /files/api/file/list-create/" + s.Project, multipart,
			part("name") + part("file; filename=x") + part("fodler") + "--b--", "fodler"},
	} {
		if c.ignored != "" {
			c.ignored = `299 kiosc "Ignored unknown or read-only fields: ` + c.ignored + `"`
		}
		require.Equal(t, c.ignored, warning(c.route, c.contentType, c.body), c.body)
	}

	var many strings.Builder
	for i := range 500 {
		fmt.Fprintf(&many, "%d%s=1&", i, strings.Repeat("ü", 100))
	}
	text := warning(update, form, many.String())
	require.Less(t, len(text), 1200)
	require.Contains(t, text, "(500 in total)")
}
