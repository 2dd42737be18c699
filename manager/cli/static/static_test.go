package static_test

import (
	"compress/gzip"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/cli/static"
)

type site struct {
	dir     string
	handler http.Handler
}

// serve takes alternating paths and contents.
func serve(t *testing.T, mainFile string, files ...string) site {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		name := filepath.Join(dir, files[i])
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(files[i+1]), 0o644))
	}
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	return site{dir, static.Handler(root, mainFile)}
}

func (s site) get(path string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	s.handler.ServeHTTP(w, r)
	return w
}

func TestStatic_Types(t *testing.T) {
	for name, want := range map[string]string{
		"a.HTML":  "text/html; charset=utf-8",
		"a.css":   "text/css; charset=utf-8",
		"a.mjs":   "text/javascript; charset=utf-8",
		"a.csv":   "text/csv; charset=utf-8",
		"a.wasm":  "application/wasm",
		"a.woff2": "font/woff2",
		"a.svg":   "image/svg+xml",
		"a.pdf":   "application/pdf",
		"LICENSE": "text/plain; charset=utf-8",
	} {
		require.Equal(t, want, serve(t, "", name, "x").get("/"+name).Header().Get("Content-Type"), name)
	}
	latin := serve(t, "", "index.html", `<meta charset="ISO-8859-1">`).get("/")
	require.Equal(t, "text/html", latin.Header().Get("Content-Type"))
}

func TestStatic_RangesAndETags(t *testing.T) {
	s := serve(t, "", "a.txt", "0123456789")
	first := s.get("/a.txt").Header()
	tag := first.Get("ETag")
	require.Regexp(t, `^"\w+"$`, tag)
	require.Contains(t, first.Get("Cache-Control"), "no-cache")
	require.Empty(t, first.Get("Last-Modified"))
	require.Equal(t, 304, serve(t, "", "a.txt", "0123456789").get("/a.txt", "If-None-Match", tag).Code, "another host")
	require.Equal(t, 200, serve(t, "", "a.txt", "0123456780").get("/a.txt", "If-None-Match", tag).Code, "a deployment")

	part := s.get("/a.txt", "Range", "bytes=2-4", "If-Range", tag)
	require.Equal(t, []any{206, "234"}, []any{part.Code, part.Body.String()})
	require.Equal(t, 416, s.get("/a.txt", "Range", "bytes=20-").Code)

	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "a.txt"), []byte("changed in a volume"), 0o644))
	require.Equal(t, 200, s.get("/a.txt", "Range", "bytes=2-4", "If-Range", tag).Code)
}

func TestStatic_StartPages(t *testing.T) {
	files := []string{"index.html", "index", "report.html", "report", "a: b/index.html", "nested", "data/<ä>#.csv", ""}
	require.Equal(t, "report", serve(t, "report.html", files...).get("/").Body.String())
	require.Equal(t, "./a:%20b/index.html", serve(t, "a: b/index.html", files...).get("/").Header().Get("Location"))
	s := serve(t, "gone.html", files...)
	require.Equal(t, "index", s.get("/").Body.String())
	require.Equal(t, "index", s.get("/index.html").Body.String())
	require.Equal(t, "./a:%20b/?q=1", s.get("/a:%20b?q=1").Header().Get("Location"))
	require.Equal(t, "nested", s.get("/a:%20b/").Body.String())
	require.Contains(t, s.get("/data/").Body.String(), `<a href="./%3C%C3%A4%3E%23.csv">&lt;ä&gt;#.csv</a>`)
}

func TestStatic_HidesFiles(t *testing.T) {
	s := serve(t, ".env", "a.txt", "a", ".env", "secret", ".git/config", "secret", "kiosc.yaml", "secret")
	other := serve(t, "", "outside", "secret")
	require.NoError(t, os.Symlink(filepath.Join(other.dir, "outside"), filepath.Join(s.dir, "outside")))
	require.NoError(t, os.Symlink("a.txt", filepath.Join(s.dir, "link")))
	for _, path := range []string{"/.env", "/%2eenv", "/.git/config", "/x/../kiosc.yaml", "/outside", "/a.txt/",
		"/../" + filepath.Base(other.dir) + "/outside", "/%00"} {
		require.Equal(t, 404, s.get(path).Code, path)
	}
	require.Equal(t, "a", s.get("/link").Body.String())
	require.NotRegexp(t, `secret|env|git|yaml|outside`, s.get("/").Body.String())

	posted := httptest.NewRecorder()
	s.handler.ServeHTTP(posted, httptest.NewRequest("POST", "/a.txt", nil))
	require.Equal(t, 405, posted.Code)
}

func TestStatic_StopsAndRefusesTheRootDirectory(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, static.Serve(ctx, "127.0.0.1:0", "", io.Discard))
	t.Chdir("/")
	require.ErrorContains(t, static.Serve(ctx, "127.0.0.1:0", "", io.Discard), "set a mount path")
}

func TestStatic_ScientificSites(t *testing.T) {
	s := serve(t, "", "z/.zarray", "{}", ".git/.zarray", "secret", "about.html", "about", "about/a.png", "",
		"404.html", "<!doctype html><p>gone", "old.html", "Gr\xf6\xdfe", "wide.csv", "\xff\xfea\x00",
		"late.csv", string(make([]byte, 1<<17))+"\xb5")
	require.Equal(t, "{}", s.get("/z/.zarray").Body.String())
	require.Contains(t, s.get("/z/").Body.String(), ".zarray")
	require.Equal(t, 404, s.get("/.git/.zarray").Code)
	require.Equal(t, "about", s.get("/about").Body.String())
	missing := s.get("/z/0.0")
	require.Equal(t, 404, missing.Code)
	require.Equal(t, `<!doctype html><base href="./../404.html"><p>gone`, missing.Body.String())
	for _, name := range []string{"/old.html", "/wide.csv", "/late.csv"} {
		require.Regexp(t, `^text/\w+$`, s.get(name).Header().Get("Content-Type"), name)
	}
}

func TestStatic_FollowsLinksFromMacOS(t *testing.T) {
	require.Equal(t, "1", serve(t, "", "é.csv", "1").get("/e%CC%81.csv").Body.String())
}

func TestStatic_Compresses(t *testing.T) {
	var text strings.Builder
	for i := range 100_000 {
		text.WriteRune(rune(' ' + i*i%50021))
	}
	s := serve(t, "", "a.js", text.String(), "a.gz", text.String())
	get := func(path string, headers ...string) *httptest.ResponseRecorder {
		return s.get(path, append(headers, "Accept-Encoding", "gzip")...)
	}
	for _, want := range []string{text.String(), text.String(), text.String() + "changed"} {
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "a.js"), []byte(want), 0o644))
		require.True(t, want == gunzip(t, get("/a.js")))
	}
	tag := get("/a.js").Header().Get("ETag")
	require.Equal(t, 304, get("/a.js", "If-None-Match", tag).Code)
	require.Equal(t, 200, s.get("/a.js", "If-None-Match", tag).Code)
	require.Equal(t, " !", get("/a.js", "Range", "bytes=0-1").Body.String())
	require.Empty(t, get("/a.gz").Header().Get("Content-Encoding"))
	require.Empty(t, s.get("/a.js", "Accept-Encoding", "gzip;q=0").Header().Get("Content-Encoding"))
}

func TestStatic_SinglePageFallback(t *testing.T) {
	s := serve(t, "", "index.html", "app")
	require.Equal(t, 404, s.get("/gene/TP53", "Accept", "text/html").Code)
	t.Setenv("SINGLE_PAGE_APP", "True")
	page := s.get("/gene/TP53", "Accept", "text/html")
	require.Equal(t, []any{200, `<base href="./../index.html">app`}, []any{page.Code, page.Body.String()})
	require.Equal(t, 404, s.get("/cells/0.0", "Accept", "*/*").Code)
	require.Equal(t, 404, s.get("/cells.zarr/0.0", "Accept", "text/html").Code)
	require.Equal(t, 404, s.get("/data.csv", "Accept", "text/html").Code)
}

func gunzip(t *testing.T, response *httptest.ResponseRecorder) string {
	body, err := gzip.NewReader(response.Body)
	require.NoError(t, err)
	text, err := io.ReadAll(body)
	require.NoError(t, err)
	return string(text)
}

func TestStatic_ConcurrentFirstRequests(t *testing.T) {
	var text strings.Builder
	for range 20_000 {
		text.WriteString(rand.Text())
	}
	s := serve(t, "", "a.js", text.String())
	responses := make([]*httptest.ResponseRecorder, 16)
	var visitors sync.WaitGroup
	for i := range responses {
		visitors.Go(func() { responses[i] = s.get("/a.js", "Accept-Encoding", "gzip") })
	}
	visitors.Wait()
	for _, response := range responses {
		require.True(t, text.String() == gunzip(t, response))
	}
}

func TestStatic_RewriteWithTheSameSizeAndTime(t *testing.T) {
	s := serve(t, "", "a.csv", "")
	rewrite := func(digit string) bool {
		name, text := filepath.Join(s.dir, "a.csv"), strings.Repeat(digit, 2000)
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		require.NoError(t, os.Chtimes(name, time.Time{}, time.Unix(1, 0)))
		return text == gunzip(t, s.get("/a.csv", "Accept-Encoding", "gzip"))
	}
	require.True(t, rewrite("1"))
	for began := time.Now(); !rewrite("2"); { // until the file system's clock has ticked
		require.Less(t, time.Since(began), 10*time.Second, "the old content is still served")
	}
}

func TestStatic_ShinyliveRegistersAClassicWorker(t *testing.T) {
	const loader = "/shinylive/load-shinylive-sw.js"
	for _, script := range []string{`sw.register(c,{type:"module"}).then(f)`, `sw.register(path, { type: "module" })`} {
		s := serve(t, "", loader, script, "other.js", script)
		got, other := s.get(loader), s.get("/other.js")
		require.Equal(t, strings.Replace(script, "module", "classic", 1), got.Body.String())
		require.Equal(t, strconv.Itoa(got.Body.Len()), got.Header().Get("Content-Length"))
		require.Equal(t, script, other.Body.String())
		require.Equal(t, 304, s.get(loader, "If-None-Match", got.Header().Get("ETag")).Code)
		require.Equal(t, 200, s.get(loader, "If-None-Match", other.Header().Get("ETag")).Code, "cached before an upgrade")
	}
	large := strings.Repeat("x", 100_000)
	require.True(t, large == serve(t, "", loader, large).get(loader).Body.String())
}
