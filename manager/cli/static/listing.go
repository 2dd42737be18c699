package static

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
)

const listingHead = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>%[1]s</title>
<style>body { font: 1rem/2 system-ui, sans-serif; margin: 1rem 2rem; overflow-wrap: anywhere }</style>
<main>
<h1>%[1]s</h1>
`

// serveListing shows a directory that has no start page. A data mount can have more entries than it lists.
func (s *site) serveListing(w http.ResponseWriter, dir string) {
	f, err := s.root.Open(dir)
	if err != nil {
		unreadable(w, err)
		return
	}
	defer f.Close()
	names, err := f.Readdirnames(bundle.MaxFiles)
	if err != nil && err != io.EOF {
		unreadable(w, err)
		return
	}
	slices.Sort(names)
	var items strings.Builder
	for _, name := range names {
		info, ok := s.stat(path.Join(dir, name))
		if !ok {
			continue
		}
		if info.IsDir() {
			name += "/"
		}
		link := url.URL{Path: "./" + name}
		fmt.Fprintf(&items, "<li><a href=\"%s\">%s</a></li>\n", html.EscapeString(link.String()),
			html.EscapeString(name))
	}
	body := "<ul>\n" + items.String() + "</ul>"
	if items.Len() == 0 {
		body = "<p>There are no files here.</p>"
	}
	w.Header().Set("Content-Type", "text/html"+utf8)
	fmt.Fprintf(w, listingHead+"%[2]s\n</main>\n", html.EscapeString("Files in "+path.Join("/", dir)), body)
}
