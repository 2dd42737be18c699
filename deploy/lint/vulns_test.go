//go:build lint

package main

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var govulncheck = flag.String("govulncheck", "", "package@version of govulncheck, as in the Makefile")

// entry is an advisory for all versions of a function.
func entry(id, module, pkg, function string) string {
	return fmt.Sprintf(`{"id": %q, "modified": "2026-01-01T00:00:00Z", "affected": [{
		"package": {"name": %q, "ecosystem": "Go"}, "ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}],
		"ecosystem_specific": {"imports": [{"path": %q, "symbols": [%q]}]}}]}`, id, module, pkg, function)
}

func TestVulns_WithGovulncheck(t *testing.T) {
	require.NotEmpty(t, *govulncheck, "run this test with make lint")
	dir := t.TempDir()
	install := exec.Command("go", "install", *govulncheck)
	install.Env = append(os.Environ(), "GOBIN="+dir)
	out, err := install.CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Chdir(dir)
	write(t, map[string]string{
		"go.mod":               "module example.org/app\n\ngo 1.21\n",
		"main.go":              "package main\n\nimport \"unicode/utf8\"\n\nfunc main() { utf8.RuneLen('a') }\n",
		"db/GO-0000-0001.json": entry("GO-0000-0001", "stdlib", "unicode/utf8", "RuneLen"),
		"db/GO-0000-0002.json": entry("GO-0000-0002", "stdlib", "unicode/utf8", "Valid"), // not called
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodHead: // govulncheck probes each database but its default
		case strings.HasPrefix(r.URL.Path, "/offline/"):
			panic(http.ErrAbortHandler)
		case strings.HasPrefix(r.URL.Path, "/blocked/"):
			w.WriteHeader(http.StatusForbidden)
		default:
			fmt.Fprint(w, "not a database")
		}
	}))
	defer server.Close()

	local := "file://" + filepath.Join(dir, "db")
	for name, c := range map[string]struct{ db, list, failure, output string }{
		"listed":           {local, "GO-0000-0001 stdlib A reason.", "", "1 accepted"},
		"not listed":       {local, "GO-0000-0002 stdlib A reason.", "GO-0000-0001: unicode/utf8.RuneLen", ""},
		"another module":   {local, "GO-0000-0001 example.org/other A reason.", "GO-0000-0001: ", ""},
		"no reason":        {local, "GO-0000-0001 stdlib", "needs an ID, a module and a reason", ""},
		"offline":          {server.URL + "/offline", "", "", "skipped"},
		"blocked":          {server.URL + "/blocked", "", "", "skipped"},
		"damaged database": {server.URL, "", "fetching vulnerabilities", ""},
	} {
		t.Run(name, func(t *testing.T) {
			write(t, map[string]string{configDir + "/advisories.txt": c.list})
			var out strings.Builder
			err := run([]string{"vulns", "./govulncheck", "-format", "json", "-db", c.db, "./..."}, &out)
			if c.failure != "" {
				require.ErrorContains(t, err, c.failure)
				return
			}
			require.NoError(t, err)
			require.Contains(t, out.String(), c.output)
		})
	}
}
