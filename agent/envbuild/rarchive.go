package envbuild

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"

	"kiosc/cluster/environment"
)

const (
	rArchives      = environment.CacheDir + "/r/sources"
	maxDescription = 1 << 20
)

// rSource is the archive of a source package in the cache.
type rSource struct {
	rDescription
	// origin is a repository's name or a URL without credentials. commit is set for an archive that Git has created.
	origin, commit string
	sha256, subdir string
}

func (s *rSource) file() string   { return filepath.Join(rArchives, filepath.Base(s.sha256)) }
func (s *rSource) String() string { return s.name() + " " + s.version() }

// download returns nil if the server does not have the file.
func (f *rFetcher) download(ctx context.Context, r repository, path, origin, subdir string) (*rSource, error) {
	response, err := f.get(ctx, r, path, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return nil, nil
	}
	logf("Downloading %s", withoutLogins(r.url)+path)
	source, err := f.store(response.Body, origin, subdir)
	if broken, ok := errors.AsType[*os.SyscallError](err); errors.Is(err, io.ErrUnexpectedEOF) ||
		ok && broken.Syscall == "read" {
		return nil, r.failure(err)
	}
	return source, err
}

func (f *rFetcher) store(content io.Reader, origin, subdir string) (*rSource, error) {
	if err := os.MkdirAll(rArchives, 0o755); err != nil {
		return nil, err
	}
	partial, err := os.CreateTemp(rArchives, "partial")
	if err != nil {
		return nil, err
	}
	defer os.Remove(partial.Name())
	defer partial.Close()
	hash := sha256.New()
	size, err := io.Copy(io.MultiWriter(partial, hash), content)
	if err != nil {
		return nil, fmt.Errorf("saving a package from %s: %w", origin, err)
	}
	source := &rSource{origin: origin, subdir: subdir, sha256: hex.EncodeToString(hash.Sum(nil))}
	if err := source.describe(io.NewSectionReader(partial, 0, size)); err != nil {
		return nil, fail(environment.NoRPackage, err.Error(), origin)
	}
	return source, os.Rename(partial.Name(), source.file())
}

// cached returns the archive of a former package, or nil.
func (f *rFetcher) cached(p environment.Package, subdir string) *rSource {
	source := &rSource{origin: p.Source, subdir: subdir, sha256: p.SHA256}
	file, err := os.Open(source.file())
	if err != nil {
		return nil
	}
	defer file.Close()
	if p.SHA256 == "" || checksum(file) != p.SHA256 {
		return nil
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil || source.describe(file) != nil {
		return nil
	}
	return source
}

// describe reads the DESCRIPTION file below the archive's only directory.
func (s *rSource) describe(archive io.Reader) error {
	plain, err := gunzipped(archive)
	if err != nil {
		return err
	}
	wanted := path.Join(s.subdir, "DESCRIPTION")
	for files := tar.NewReader(plain); ; {
		header, err := files.Next()
		if err != nil {
			return fmt.Errorf("looking for %s: %w", wanted, err)
		}
		if header.Typeflag == tar.TypeXGlobalHeader {
			s.commit = header.PAXRecords["comment"]
		}
		if _, name, _ := strings.Cut(path.Clean(header.Name), "/"); name != wanted {
			continue
		}
		text, err := io.ReadAll(io.LimitReader(files, maxDescription))
		list := parseRDescriptions(string(text))
		if err != nil || len(list) == 0 {
			return fmt.Errorf("%s has no valid name and version", wanted)
		}
		s.rDescription = list[0]
		return nil
	}
}

// gunzipped also accepts plain content, because HTTP may have removed the compression.
func gunzipped(content io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(content)
	if start, _ := buffered.Peek(2); string(start) != "\x1f\x8b" {
		return buffered, nil
	}
	return gzip.NewReader(buffered)
}
