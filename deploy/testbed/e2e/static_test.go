//go:build e2e

package e2e_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestStatic_ServesAReportWithoutARegistry(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data", "font.woff2"), []byte("0123456789"), 0o600))
	table := strings.Repeat("TP53,0.05\n", 1000)
	for name, text := range map[string]string{"data/table.csv": table, "data/.zarray": "{}", "404.html": "gone"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	deploy := func(report string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "multiqc_report.html"), []byte(report), 0o600))
		k.CLI("deploy", dir, "--project", k.Project(), "--title", "Report", "--wait=2m")
	}
	deploy("first")
	id := regexp.MustCompile(`UUID +(\S+)`).FindStringSubmatch(k.CLI("container", "show", "Report"))[1]
	app := "/containers/proxy/" + id + "/"
	get := func(path, header, value string) (*http.Response, string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+k.Addr+app+path, nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "token "+k.Token)
		r.Header.Set(header, value)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response, string(body)
	}
	first, body := get("", "Accept", "text/html")
	require.Equal(t, "first", body)
	tag := first.Header.Get("ETag")
	cached, _ := get("", "If-None-Match", tag)
	require.Equal(t, http.StatusNotModified, cached.StatusCode)
	part, body := get("data/font.woff2", "Range", "bytes=2-4")
	require.Equal(t, []any{206, "font/woff2", "234"}, []any{part.StatusCode, part.Header.Get("Content-Type"), body})
	listing, body := get("data", "Accept", "text/html")
	require.Equal(t, app+"data/", listing.Request.URL.Path)
	require.Contains(t, body, "font.woff2")
	compressed, body := get("data/table.csv", "Accept", "*/*") // the client requests and decodes gzip
	require.Equal(t, []any{true, table}, []any{compressed.Uncompressed, body})
	cached, _ = get("data/table.csv", "If-None-Match", compressed.Header.Get("ETag"))
	require.Equal(t, http.StatusNotModified, cached.StatusCode)
	part, body = get("data/table.csv", "Range", "bytes=10-13")
	require.Equal(t, []any{"bytes 10-13/10000", "TP53"}, []any{part.Header.Get("Content-Range"), body})
	_, body = get("data/.zarray", "Accept", "*/*")
	require.Equal(t, "{}", body)
	missing, body := get("data/0.0", "Accept", "text/html")
	require.Equal(t, http.StatusNotFound, missing.StatusCode)
	require.Contains(t, body, "gone")
	_, body, err := k.Fetch(app)
	require.NoError(t, err)
	require.NotEqual(t, "first", body, "it needs a login")

	running := k.Docker("ps", "-q", "--filter", "label=kiosc.project="+k.Project())
	require.Equal(t, []string{"65534:65534"}, k.Docker("inspect", "-f", "{{.Config.User}}", running[0]))

	deploy("other")
	k.Wait(appPatience, "the cached page is replaced", func() bool {
		_, body := get("", "If-None-Match", tag)
		return body == "other"
	})
}
