package webui_test

import (
	"bytes"
	"fmt"
	"html"
	"mime/multipart"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
)

func TestVolumeFiles_KeepPersonalNamesOutOfURLs(t *testing.T) {
	s, hosts := newVolumeSite(t)
	v := s.Volume("work-" + s.Users["guest"])
	dir, top := filepath.Join(hosts.Dir(v), "diary"), "/volumes/files/"+s.Project+"/"+v.Name
	require.NoError(t, os.Mkdir(dir, 0o755))
	for i := range 101 {
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("day-%03d<b>.html", i)), []byte("<p>"), 0o644))
	}
	target := func(page, pattern string) string {
		t.Helper()
		body := s.get("guest", page).body
		require.NotRegexp(t, `(href|action)="[^"]*(diary|day-)|<b>`, body)
		match := regexp.MustCompile(pattern).FindStringSubmatch(body)
		require.NotNil(t, match, body)
		return html.UnescapeString(match[1])
	}
	folder := target(top, `href="([^"]*)">diary<`)
	last := target(folder, `rel="next" href="([^"]*)"`)
	require.Contains(t, s.get("guest", last).body, "101–101 of 101")
	require.Equal(t, 403, s.get("root", top).status)
	require.Equal(t, top, s.get("root", folder).header.Get("Location"))

	download := s.post("guest", target(last, `formaction="([^"]*)">Download<`))
	require.Equal(t, "<p>", download.body)
	require.Equal(t, `attachment; filename="day-100<b>.html"`, download.header.Get("Content-Disposition"))
	require.Equal(t, "application/octet-stream", download.header.Get("Content-Type"))
	require.Contains(t, download.header.Get("Content-Security-Policy"), "sandbox")

	name := "new"
	upload := func(token string) answer {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		require.NoError(t, form.WriteField("csrf_token", token))
		_, err := form.CreateFormFile("file", name)
		require.NoError(t, err)
		require.NoError(t, form.Close())
		return s.sendBody("guest", "POST", target(folder, `action="(/volumes/upload/[^"]*)"`), &body, "Content-Type",
			form.FormDataContentType())
	}
	require.Equal(t, 403, upload("wrong").status)
	require.NoFileExists(t, filepath.Join(dir, "new"))
	require.NotContains(t, upload(auth.CSRFToken(s.Sessions["guest"])).header.Get("Location"), "diary")
	require.FileExists(t, filepath.Join(dir, "new"))

	name = "Gro\u0308ße.csv" // from macOS
	upload(auth.CSRFToken(s.Sessions["guest"]))
	require.FileExists(t, filepath.Join(dir, "Größe.csv"))
	name = "e\u0301.csv"
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	upload(auth.CSRFToken(s.Sessions["guest"]))
	require.NoFileExists(t, filepath.Join(dir, "é.csv"), "the existing file is meant")
}
