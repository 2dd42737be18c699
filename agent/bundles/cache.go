// Package bundles caches the bundles of a Docker host's apps, and prepares them for Docker containers. Parts are files
// in the agent's directory. Dependencies are extracted into a Docker volume, which a file in that directory refers to.
// The build of an environment leaves such a volume, and a package cache, which is another volume that no app mounts.
//
// Invariants:
//   - Content is verified when it arrives, and a part again before each use. Anything may be deleted at any time.
//   - Projects share nothing.
//   - A dependencies volume is referred to only once it is complete and on disk, and never changes afterwards.
//   - Every tar stream is untrusted. Docker gets only entries that stay within their directory.
package bundles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// The suffixes of the files in a project's directory. Their names are digests.
const (
	partSuffix     = ".part"
	volumeSuffix   = ".volume"
	packagesSuffix = ".packages" // has the size of a package cache
	partialSuffix  = ".partial"
)

// keepAliveEvery keeps the manager from canceling a job that waits for another.
const keepAliveEvery = 30 * time.Second

// ErrMissing means that the cache lacks content, or has found it damaged.
var ErrMissing = msg.Error("the app's files are not on the Docker host")

var validProject = regexp.MustCompile(`^[\w-]{1,128}$`)

// Cache is safe for concurrent use.
type Cache struct {
	dir    string
	engine *engine.Engine
	logger *slog.Logger

	mu       sync.Mutex
	loading  map[string]chan struct{} // by file; closed when the attempt ends
	reserved int64                    // bytes of the parts that are arriving
	copying  int64                    // bytes that are being copied into Docker containers
}

// New returns the cache in a directory, which it creates when needed.
func New(dir string, e *engine.Engine, logger *slog.Logger) *Cache {
	return &Cache{dir: dir, engine: e, logger: logger, loading: make(map[string]chan struct{})}
}

// Register adds the handlers.
func (c *Cache) Register(h transfer.Handlers) {
	transfer.Handle(h, c.load)
	transfer.Handle(h, c.savePart)
	transfer.Handle(h, c.prune)
}

func (c *Cache) file(project, digest, suffix string) (string, error) {
	if !validProject.MatchString(project) || !(oci.Blob{Digest: digest}).Valid() {
		return "", fmt.Errorf("invalid project %q or digest %q", project, digest)
	}
	return filepath.Join(c.dir, project, strings.TrimPrefix(digest, "sha256:")+suffix), nil
}

// touch records a use, and reports whether the file exists.
func touch(file string) bool {
	now := time.Now()
	return os.Chtimes(file, now, now) == nil
}

// download is a running transfer.LoadBundles.
type download struct {
	task     *transfer.Task
	progress transfer.Progress
}

func (c *Cache) load(ctx context.Context, task *transfer.Task, job transfer.LoadBundles) (none struct{}, err error) {
	d := &download{task: task}
	missing := make(map[string]oci.Blob)
	for _, b := range job.Bundles {
		for _, part := range b.Parts {
			file, err := c.file(job.Project, part.Digest, partSuffix)
			if err != nil {
				return none, err
			}
			if !touch(file) {
				missing[file] = part
				d.progress.Total += part.Size
			}
		}
	}
	if job.Dependencies != nil { // first, because the parts could be evicted meanwhile
		if err := c.loadDependencies(ctx, d, job.Project, job.Dependencies); err != nil {
			return none, err
		}
	}
	for file, part := range missing {
		if err := c.loadPart(ctx, d, file, part); err != nil {
			return none, err
		}
	}
	return none, nil
}

// lock serializes the loads of a file, so that concurrent starts share one.
func (c *Cache) lock(ctx context.Context, d *download, file string) (release func(), err error) {
	for {
		release, other := c.tryLock(file)
		if release != nil {
			return release, nil
		}
		select {
		case <-other:
		case <-time.After(keepAliveEvery):
			d.task.Report(d.progress)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// tryLock returns either a function that releases the lock, or a channel that its holder closes.
func (c *Cache) tryLock(file string) (release func(), other <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.loading[file]; other != nil {
		return nil, other
	}
	mine := make(chan struct{})
	c.loading[file] = mine
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.loading, file)
		close(mine)
	}, nil
}

func (c *Cache) loadPart(ctx context.Context, d *download, file string, part oci.Blob) error {
	release, err := c.lock(ctx, d, file)
	if err != nil {
		return err
	}
	defer release()
	if touch(file) {
		d.progress.Done += part.Size
		return nil
	}
	unreserve, err := c.reserve(part.Size)
	if err != nil {
		return err
	}
	defer unreserve()
	// There is no sync, because Open finds a part that a power failure has damaged.
	return c.write(file, func(w io.Writer) error { return d.copy(ctx, w, part) })
}

// write creates a file atomically. The caller holds its lock.
func (c *Cache) write(file string, content func(io.Writer) error) error {
	c.mu.Lock() // Sweep removes empty directories
	err := os.MkdirAll(filepath.Dir(file), 0o700)
	var f *os.File
	if err == nil {
		f, err = os.OpenFile(file+partialSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	}
	c.mu.Unlock()
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(content(f), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

func (c *Cache) writeText(file, text string) error {
	return c.write(file, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

// copy requests a part from the manager.
func (d *download) copy(ctx context.Context, w io.Writer, part oci.Blob) error {
	stream, err := d.task.Open(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	if _, err := io.WriteString(stream, part.Digest); err != nil {
		return err
	}
	_, err = io.CopyBuffer(io.MultiWriter(w, d), part.Verify(stream), make([]byte, bufferSize))
	return err
}

// Write reports progress.
func (d *download) Write(p []byte) (int, error) {
	d.progress.Done += int64(len(p))
	d.task.Report(d.progress)
	return len(p), nil
}

// openParts returns the verified tar stream of a bundle. It stays readable if the parts are evicted.
func (c *Cache) openParts(ctx context.Context, project string, b *wire.Bundle) (stream parts, err error) {
	for _, part := range b.Parts {
		f, err := c.openPart(ctx, project, part)
		if err != nil {
			stream.close()
			return nil, err
		}
		stream = append(stream, openPart{f, part.Size})
	}
	return stream, nil
}

func (c *Cache) openPart(ctx context.Context, project string, part oci.Blob) (*os.File, error) {
	file, err := c.file(project, part.Digest, partSuffix)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrMissing
	} else if err != nil {
		return nil, err
	}
	touch(file)
	defer context.AfterFunc(ctx, func() { f.Close() })()
	if _, err = io.Copy(io.Discard, part.Verify(f)); err == nil {
		return f, nil
	}
	if f.Close(); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c.logger.Warn("removing a damaged part of a bundle", "file", file, "error", err)
	os.Remove(file)
	return nil, ErrMissing
}

type openPart struct {
	file *os.File
	size int64
}

// parts is the concatenation of files.
type parts []openPart

func (list parts) ReadAt(p []byte, offset int64) (read int, err error) {
	for _, part := range list {
		if offset >= part.size {
			offset -= part.size
			continue
		}
		n, err := part.file.ReadAt(p[read:][:min(int64(len(p)-read), part.size-offset)], offset)
		if read, offset = read+n, 0; err != nil || read == len(p) {
			return read, err
		}
	}
	return read, io.EOF
}

func (list parts) close() {
	for _, part := range list {
		part.file.Close()
	}
}
