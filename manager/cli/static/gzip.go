package static

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"

	"kiosc/manager/web/compress"
)

const (
	minCompressed = 1 << 10
	maxCache      = 128 << 20
	gzipLevel     = 8 // within 3 % of gzip -9, in half the time
	encoderMemory = 3 << 19
)

var compressible = regexp.MustCompile(`^(text/.*|.*(json|xml|javascript|wasm)|font/[ot]tf)$`)

// cacheBudget leaves most of the container's memory limit to the server and the garbage collector.
var cacheBudget = sync.OnceValue(func() int64 {
	for _, file := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} {
		text, _ := os.ReadFile(file) // only one cgroup version exists
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			return min(limit/4, maxCache)
		}
	}
	return maxCache
})

// gzipCache holds compressed files by ETag. Its mutex also guards the entries.
type gzipCache struct {
	mu    sync.Mutex
	files map[string]*gzipped
}

// gzipped can be read while it is written, so that the first visitor does not wait for the whole file.
type gzipped struct {
	changed *sync.Cond
	chunks  [][]byte
	done    bool
	err     error
	users   int
	cost    int64
}

func (g *gzipped) Write(p []byte) (int, error) {
	g.changed.L.Lock()
	defer g.changed.L.Unlock()
	if len(g.chunks) == 0 || len(g.chunks[len(g.chunks)-1]) >= 16<<10 {
		g.chunks = append(g.chunks, nil)
		g.changed.Broadcast()
	}
	g.chunks[len(g.chunks)-1] = append(g.chunks[len(g.chunks)-1], p...)
	return len(p), nil
}

// acquire returns nil if the cache has no space. If isNew is set, the caller must fill the entry.
func (c *gzipCache) acquire(tag string, size int64) (g *gzipped, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g = c.files[tag]; g != nil {
		g.users++
		return g, false
	}
	g = &gzipped{changed: sync.NewCond(&c.mu), users: 1, cost: size + encoderMemory}
	free := cacheBudget() - g.cost
	if free < 0 {
		return nil, false
	}
	for _, other := range c.files {
		free -= other.cost
	}
	for key, other := range c.files {
		if free < 0 && other.users == 0 {
			free += other.cost
			delete(c.files, key)
		}
	}
	if free < 0 {
		return nil, false
	}
	if c.files == nil {
		c.files = make(map[string]*gzipped)
	}
	c.files[tag] = g
	return g, true
}

func (c *gzipCache) fill(g *gzipped, tag string, content io.Reader) {
	sum := sha256.New()
	encoder, _ := gzip.NewWriterLevel(g, gzipLevel) // the level is valid
	_, err := io.Copy(encoder, io.TeeReader(content, sum))
	if err == nil {
		err = encoder.Close()
	}
	if err == nil && tag != fmt.Sprintf(`"%x"`, sum.Sum(nil)[:16]) {
		err = io.ErrUnexpectedEOF // the file changed after it was hashed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g.done, g.err, g.cost = true, err, minCompressed
	for _, chunk := range g.chunks {
		g.cost += int64(cap(chunk))
	}
	if err != nil {
		delete(c.files, tag)
	}
	g.changed.Broadcast()
}

// chunk waits until a chunk is complete. After the last one, it returns nil.
func (g *gzipped) chunk(i int) ([]byte, error) {
	g.changed.L.Lock()
	defer g.changed.L.Unlock()
	for !g.done && i+1 >= len(g.chunks) {
		g.changed.Wait()
	}
	if i >= len(g.chunks) || g.err != nil {
		return nil, g.err
	}
	return g.chunks[i], nil
}

// serve reports whether it has responded. Ranges and HEAD, by which data viewers find a file's size, always refer to
// the uncompressed file.
func (c *gzipCache) serve(w http.ResponseWriter, r *http.Request, f *os.File, tag string) bool {
	kind, _, _ := strings.Cut(w.Header().Get("Content-Type"), ";")
	info, err := f.Stat()
	if err != nil || info.Size() < minCompressed || !compressible.MatchString(kind) {
		return false
	}
	w.Header().Add("Vary", "Accept-Encoding")
	magic := make([]byte, 2)
	if _, err := f.ReadAt(magic, 0); err != nil || bytes.Equal(magic, []byte{0x1f, 0x8b}) ||
		r.Method != http.MethodGet || r.Header.Get("Range") != "" || r.Header.Get("If-Match") != "" ||
		compress.Choose(strings.Join(r.Header.Values("Accept-Encoding"), ","), compress.Gzip) == "" {
		return false
	}
	gzipTag := strings.TrimSuffix(tag, `"`) + `-gzip"`
	if known := r.Header.Get("If-None-Match"); known == "*" || strings.Contains(known, gzipTag) {
		w.Header().Set("ETag", gzipTag)
		w.WriteHeader(http.StatusNotModified)
		return true
	}
	g, isNew := c.acquire(tag, info.Size())
	if g == nil {
		return false
	}
	var filling sync.WaitGroup
	if isNew {
		filling.Go(func() { c.fill(g, tag, io.NewSectionReader(f, 0, info.Size())) })
	}
	defer func() {
		filling.Wait()
		c.mu.Lock()
		defer c.mu.Unlock()
		g.users--
	}()
	w.Header().Set("ETag", gzipTag)
	w.Header().Set("Content-Encoding", compress.Gzip)
	for i := 0; ; i++ {
		chunk, err := g.chunk(i)
		if err != nil {
			panic(http.ErrAbortHandler) // so that the client does not keep a part as the whole
		}
		if _, err := w.Write(chunk); err != nil || chunk == nil {
			return true
		}
	}
}
