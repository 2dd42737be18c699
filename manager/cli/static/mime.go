package static

import (
	"io"
	"mime"
	"net/http"
	"path"
	"regexp"
	"strings"
)

const utf8 = "; charset=utf-8"

// types completes the table of package mime, because the image has no /etc/mime.types.
var types = map[string]string{
	".bam":         "application/octet-stream",
	".csv":         "text/csv" + utf8,
	".eot":         "application/vnd.ms-fontobject",
	".geojson":     "application/geo+json",
	".gz":          "application/gzip",
	".ico":         "image/vnd.microsoft.icon",
	".ipynb":       "application/x-ipynb+json",
	".js":          "text/javascript" + utf8,
	".map":         "application/json",
	".md":          "text/markdown" + utf8,
	".mjs":         "text/javascript" + utf8,
	".mp4":         "video/mp4",
	".otf":         "font/otf",
	".tsv":         "text/tab-separated-values" + utf8,
	".ttf":         "font/ttf",
	".txt":         "text/plain" + utf8,
	".webm":        "video/webm",
	".webmanifest": "application/manifest+json",
	".woff":        "font/woff",
	".woff2":       "font/woff2",
	".zip":         "application/zip",
}

var declaredCharset = regexp.MustCompile(`(?i)<meta[^>]+charset\s*=\s*["']?([\w-]+)`)

// contentType goes by a file's extension, or else by its first bytes.
func contentType(name string, content io.ReaderAt) string {
	extension := strings.ToLower(path.Ext(name))
	if known, ok := types[extension]; ok {
		return known
	}
	known := mime.TypeByExtension(extension)
	if known != "" && known != "text/html"+utf8 {
		return known
	}
	head := make([]byte, 1024) // browsers look this far for a declaration
	n, _ := content.ReadAt(head, 0)
	if known == "" {
		known = http.DetectContentType(head[:n])
	}
	// The header would override the page's own declaration.
	if found := declaredCharset.FindSubmatch(head[:n]); found != nil && !strings.EqualFold(string(found[1]), "utf-8") {
		return strings.TrimSuffix(known, utf8)
	}
	return known
}
