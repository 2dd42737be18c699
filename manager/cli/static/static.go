// Package static is the web server of the static runtime, which runs in a container like any other app.
//
// Invariants:
//   - No path or link leads outside the served directory, and hidden files are neither served nor listed. Zarr
//     metadata is not hidden.
//   - Links and redirects are relative, so the site works under any path prefix.
//   - The ETag of a deployed file depends only on its content, and browsers revalidate it on every use.
package static

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"
)

const (
	readTimeout = 30 * time.Second
	// stallTimeout applies to each write, so a large download can take any time.
	stallTimeout = 5 * time.Minute
	// idleTimeout is longer than the proxy's, so that the proxy never reuses a connection that is closing.
	idleTimeout = 5 * time.Minute
	// shutdownTimeout is below the 10 seconds after which Docker kills the process.
	shutdownTimeout = 5 * time.Second
)

// Serve serves the working directory until ctx is canceled.
func Serve(ctx context.Context, address, mainFile string, log io.Writer) error {
	dir, err := os.Getwd()
	if err != nil {
		return fmt.Errorf("finding the working directory: %w", err)
	}
	if dir == "/" { // /proc has the app's secret variables
		return errors.New("the root directory cannot be served; set a mount path, such as /srv/app")
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("opening the directory to serve: %w", err)
	}
	defer root.Close()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Fprintf(log, "Serving %s on %s\n", dir, listener.Addr())
	server := &http.Server{Handler: Handler(root, mainFile), ReadTimeout: readTimeout, IdleTimeout: idleTimeout}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err = server.Shutdown(ctx); err != nil {
		err = server.Close()
	}
	<-served
	return err
}

// Handler serves a directory. If mainFile exists, it is the start page instead of index.html.
func Handler(root *os.Root, mainFile string) http.Handler { return &site{root: root, main: mainFile} }

type site struct {
	root *os.Root
	main string
	tags tagCache
	gzip gzipCache
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w = patientWriter{w}
	w.Header().Set("Cache-Control", "private, no-cache")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "A static site accepts only GET and HEAD requests.", http.StatusMethodNotAllowed)
		return
	}
	name, slash := path.Join(".", path.Clean("/"+r.URL.Path)), strings.HasSuffix(r.URL.Path, "/")
	info, ok := s.stat(name)
	if !ok { // a deployment composes the accents in names from macOS, but not in the links to them
		name = norm.NFC.String(name)
		info, ok = s.stat(name)
	}
	switch clean := !slash && s.isFile(name+".html"); {
	case clean && (!ok || info.IsDir() && !s.isFile(name+"/index.html") && !s.isFile(name+"/index.htm")):
		s.serveFile(w, r, name+".html")
	case !ok || slash && !info.IsDir():
		s.serveMissing(w, r)
	case !info.IsDir():
		s.serveFile(w, r, name)
	case !slash && name != ".":
		redirect(w, r, path.Base(name)+"/")
	default:
		s.serveDirectory(w, r, name)
	}
}

var zarrMetadata = []string{".zarray", ".zattrs", ".zgroup", ".zmetadata"}

func (s *site) isFile(name string) bool {
	info, ok := s.stat(name)
	return ok && !info.IsDir()
}

// stat finds only visible directories and regular files. Opening a named pipe would block.
func (s *site) stat(name string) (_ fs.FileInfo, ok bool) {
	dotted := func(part string) bool { return strings.HasPrefix(part, ".") }
	settings := name == "kiosc.yaml" || name == "kiosc.yml" // it can have secret variables
	parts := strings.Split(name, "/")
	if slices.Contains(zarrMetadata, path.Base(name)) {
		parts = parts[:len(parts)-1]
	}
	if settings || name != "." && slices.ContainsFunc(parts, dotted) {
		return nil, false
	}
	info, err := s.root.Stat(name)
	return info, err == nil && (info.IsDir() || info.Mode().IsRegular())
}

func (s *site) serveDirectory(w http.ResponseWriter, r *http.Request, dir string) {
	pages := []string{path.Join(dir, "index.html"), path.Join(dir, "index.htm")}
	if dir == "." {
		pages = slices.Insert(pages, 0, s.main)
	}
	for _, page := range pages {
		switch info, ok := s.stat(page); {
		case !ok || info.IsDir():
			continue
		case path.Dir(page) == dir:
			s.serveFile(w, r, page)
		default: // its relative links work only at its own URL
			redirect(w, r, page)
		}
		return
	}
	s.serveListing(w, dir)
}

func (s *site) serveFile(w http.ResponseWriter, r *http.Request, name string) {
	f, err := s.root.Open(name)
	if err != nil {
		unreadable(w, err)
		return
	}
	defer f.Close()
	tag, isUTF8, err := s.tags.of(name, f)
	if err != nil {
		unreadable(w, err)
		return
	}
	w.Header().Set("ETag", tag)
	kind := contentType(name, f)
	if !isUTF8 { // without a label, browsers follow the byte order mark or a declaration, or detect the encoding
		kind = strings.TrimSuffix(kind, utf8)
	}
	w.Header().Set("Content-Type", kind)
	if serveShinyliveLoader(w, r, name, f) || s.gzip.serve(w, r, f, tag) {
		return
	}
	// Deployed files all have the same time, so If-Modified-Since would hide a new version.
	http.ServeContent(w, r, name, time.Time{}, f)
}

func unreadable(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	if errors.Is(err, fs.ErrPermission) {
		status = http.StatusForbidden
	}
	http.Error(w, "The file cannot be read: "+err.Error(), status)
}

// redirect replaces http.Redirect, which would make the URL absolute without knowing the prefix.
func redirect(w http.ResponseWriter, r *http.Request, to string) {
	w.Header().Set("Location", (&url.URL{Path: "./" + to, RawQuery: r.URL.RawQuery}).String())
	w.WriteHeader(http.StatusFound)
}

// patientWriter gives each write its own deadline.
type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) extend() {
	// On a broken connection, the write reports the error.
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(stallTimeout))
}

func (w patientWriter) WriteHeader(status int) {
	w.extend()
	w.ResponseWriter.WriteHeader(status)
}

func (w patientWriter) Write(p []byte) (int, error) {
	w.extend()
	return w.ResponseWriter.Write(p)
}
