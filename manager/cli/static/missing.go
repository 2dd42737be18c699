package static

import (
	"fmt"
	"html"
	"mime"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	unicode "unicode/utf8"
)

// maxErrorPage bounds the memory of a request for a missing file.
const maxErrorPage = 1 << 20

var (
	prologue = regexp.MustCompile(`(?is)^\x{feff}?(\s|<!--.*?-->|<(\?xml|!doctype|html|head)\b[^>]*>)*`)
	ownBase  = regexp.MustCompile(`(?i)<base\s[^>]*href`)
)

// fallsBack reports whether the site is a single-page app, and the request is for a page instead of an asset or data.
func fallsBack(r *http.Request) bool {
	enabled := slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(os.Getenv("SINGLE_PAGE_APP")))
	mode, extension := r.Header.Get("Sec-Fetch-Mode"), strings.ToLower(path.Ext(r.URL.Path))
	kind := types[extension] + mime.TypeByExtension(extension)
	return enabled && (mode == "" || mode == "navigate") && strings.Contains(r.Header.Get("Accept"), "text/html") &&
		(kind == "" || strings.HasPrefix(kind, "text/html")) && !strings.Contains(r.URL.Path, "/.") &&
		!strings.Contains(r.URL.Path, ".zarr/")
}

// serveMissing responds with the start page of a single-page app, or with the site's 404.html, if it has one.
func (s *site) serveMissing(w http.ResponseWriter, r *http.Request) {
	pages, status := []string{path.Join(path.Dir(s.main), "404.html"), "404.html"}, http.StatusNotFound
	if fallsBack(r) {
		pages, status = []string{s.main, "index.html"}, http.StatusOK
	}
	for _, name := range pages {
		if info, ok := s.stat(name); !ok || info.IsDir() || info.Size() > maxErrorPage {
			continue
		}
		page, err := s.root.ReadFile(name)
		if err != nil {
			continue
		}
		// A base URL makes relative links work at any depth. A page with zero bytes is in UTF-16.
		if !ownBase.Match(page) && !slices.Contains(page, 0) {
			up := strings.Repeat("../", max(strings.Count(r.URL.EscapedPath(), "/")-1, 0))
			base := fmt.Sprintf(`<base href="%s">`, html.EscapeString((&url.URL{Path: "./" + up + name}).String()))
			page = slices.Insert(page, len(prologue.Find(page)), []byte(base)...)
		}
		w.Header().Set("Content-Type", "text/html")
		if unicode.Valid(page) {
			w.Header().Set("Content-Type", "text/html"+utf8)
		}
		w.WriteHeader(status)
		w.Write(page)
		return
	}
	http.NotFound(w, r)
}
