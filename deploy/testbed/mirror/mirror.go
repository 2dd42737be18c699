// Package mirror is a site's package mirror for tests. It serves a directory, and fills the channel conda-forge in it
// on demand from the public one.
//
// Invariants:
//   - Nothing but conda-forge is requested from another server. Tests provide Bioconda, PyPI, CRAN and Bioconductor.
//   - A file in the cache is complete.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// The paths of the repositories, in URLs and in the directory.
const (
	Conda        = "/conda"
	PythonIndex  = "/pypi/simple"
	CRAN         = "/cran"
	Bioconductor = "/bioconductor"
)

const (
	forgePath = Conda + "/conda-forge/"
	forgeURL  = "https://conda.anaconda.org/conda-forge/"
	// indexLife is how long a cached index is served. Packages never change.
	indexLife    = 6 * time.Hour
	fetchTimeout = 10 * time.Minute
)

// Handler serves the files in dir. Downloads from conda-forge are kept in cache, which processes can share.
func Handler(dir, cache string) http.Handler {
	local := http.FileServer(http.Dir(dir))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, forge := strings.CutPrefix(path.Clean(r.URL.Path), forgePath)
		if !forge {
			local.ServeHTTP(w, r)
			return
		}
		file := filepath.Join(cache, name)
		switch err := fetch(r.Context(), name, file); {
		case errors.Is(err, fs.ErrNotExist):
			http.NotFound(w, r)
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadGateway)
		default:
			http.ServeFile(w, r, file)
		}
	})
}

func fetch(ctx context.Context, name, file string) error {
	info, err := os.Stat(file)
	if err == nil && (!strings.Contains(name, "repodata") || time.Since(info.ModTime()) < indexLife) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, forgeURL+name, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return save(file, response.Body)
	case http.StatusNotFound:
		return fs.ErrNotExist
	}
	return fmt.Errorf("downloading %s: %s", name, response.Status)
}

func save(file string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	partial, err := os.CreateTemp(filepath.Dir(file), ".partial")
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name())
	_, err = io.Copy(partial, content)
	if err = errors.Join(err, partial.Close()); err != nil {
		return fmt.Errorf("saving %s: %w", file, err)
	}
	return os.Rename(partial.Name(), file)
}
