package static

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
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

// serveMissing responds with the site's 404.html, if it has one.
func (s *site) serveMissing(w http.ResponseWriter, r *http.Request) {
	for _, name := range []string{path.Join(path.Dir(s.main), "404.html"), "404.html"} {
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
		w.WriteHeader(http.StatusNotFound)
		w.Write(page)
		return
	}
	http.NotFound(w, r)
}
