package envbuild

import (
	"bufio"
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/environment"
)

// index lists the files of a channel, as " version-build version-build" by package name. This takes a small fraction of
// the memory of the full records.
type index map[string][]byte

// release is one build of a package. The build string usually names the interpreter, as in "py312h…" or "r44h…".
type release struct{ version, build string }

func (x index) releases(name string) (list []release) {
	for entry := range strings.FieldsSeq(string(x[name])) {
		version, build, _ := strings.Cut(entry, "-")
		list = append(list, release{version, build})
	}
	return list
}

// scanIndex reads only the keys of repodata.json that are file names, which is many times faster than decoding it.
func scanIndex(repodata io.Reader) (index, error) {
	x, lines := index{}, bufio.NewReaderSize(repodata, 1<<20)
	for {
		text, err := lines.ReadSlice('{')
		switch {
		case errors.Is(err, io.EOF):
			return x, nil
		case err == nil:
			x.addKey(bytes.TrimRight(text, "{:\" \t\r\n"))
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

// addKey adds the file name at the end of text, if there is one.
func (x index) addKey(text []byte) {
	file, ok := bytes.CutSuffix(text[bytes.LastIndexByte(text, '"')+1:], []byte(".conda"))
	if !ok {
		file, ok = bytes.CutSuffix(file, []byte(".tar.bz2"))
	}
	build := bytes.LastIndexByte(file, '-')
	if version := bytes.LastIndexByte(file[:max(build, 0)], '-'); ok && version > 0 {
		name := string(file[:version])
		x[name] = append(append(x[name], ' '), file[version+1:]...)
	}
}

// cachedIndex is the index of one directory, with what a conditional request needs.
type cachedIndex struct {
	URL, ETag, Modified string
	Index               index
}

func (b *builder) loadIndex(ctx context.Context, c *channel) (index, error) {
	all := index{}
	for _, dir := range []string{subdir, "noarch"} {
		part, err := b.loadDirectory(ctx, c, dir, "repodata.json.zst")
		if part == nil && !timedOut(err) {
			part, err = b.loadDirectory(ctx, c, dir, "repodata.json")
		}
		if err != nil {
			return nil, err
		}
		for name, entries := range part {
			all[name] = append(all[name], entries...)
		}
	}
	return all, nil
}

// timedOut reports whether another request would only double the wait.
func timedOut(err error) bool {
	f, ok := errors.AsType[*failure](err)
	return ok && strings.Contains(f.Detail, "timeout")
}

// loadDirectory returns nil if the server does not have the file.
func (b *builder) loadDirectory(ctx context.Context, c *channel, dir, name string) (index, error) {
	path, file := "/"+dir+"/"+name, filepath.Join(environment.CacheDir, "indexes", c.key+"-"+dir)
	source, header := withoutLogins(c.url)+path, http.Header{}
	var cached cachedIndex
	content, _ := os.ReadFile(file)
	if gob.NewDecoder(bytes.NewReader(content)).Decode(&cached) == nil && cached.URL == source {
		if cached.ETag != "" {
			header.Set("If-None-Match", cached.ETag)
		} else if cached.Modified != "" {
			header.Set("If-Modified-Since", cached.Modified)
		}
	}
	response, err := b.get(ctx, c.repository, path, header)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusNotFound:
		return nil, nil
	case http.StatusNotModified:
		return cached.Index, nil
	}
	cached = cachedIndex{URL: source, ETag: response.Header.Get("ETag"), Modified: response.Header.Get("Last-Modified")}
	if cached.Index, err = readIndex(response.Body, name); err != nil {
		return nil, c.failure(err)
	}
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(cached); err != nil {
		return nil, err
	}
	return cached.Index, writeFile(file, encoded.Bytes(), 0o644)
}

func readIndex(body io.Reader, name string) (index, error) {
	if !strings.HasSuffix(name, ".zst") {
		return scanIndex(body)
	}
	plain, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	return scanIndex(plain)
}
