package static

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"regexp"
	"time"
)

const maxLoader = 64 << 10

var moduleWorker = regexp.MustCompile(`(\.register\(\s*[\w$]+\s*,\s*\{\s*type:\s*)"module"`)

// serveShinyliveLoader makes Shinylive register its service worker as a classic one, and reports whether it has
// responded. Chromium requests a module worker without cookies, so the proxy would refuse it. The worker is a bundle
// without imports.
func serveShinyliveLoader(w http.ResponseWriter, r *http.Request, name string, f *os.File) bool {
	if path.Base(name) != "load-shinylive-sw.js" {
		return false
	}
	script, err := io.ReadAll(io.NewSectionReader(f, 0, maxLoader))
	if err != nil || len(script) == maxLoader {
		return false
	}
	script = moduleWorker.ReplaceAll(script, []byte(`$1"classic"`))
	sum := sha256.Sum256(script)
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sum[:16]))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(script))
	return true
}
