package bundles

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/agent/volumefs"
	"kiosc/cluster/environment"
	"kiosc/cluster/human"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
)

const (
	sealMode    = "seal"
	measureMode = "disk-usage"
	// measureTimeout allows for a million files on a busy host.
	measureTimeout = 5 * time.Minute
)

func init() {
	helper.Register(sealMode, func(conn *helper.Conn, _ []string) error {
		return volumefs.Seal(conn, spec.DependenciesPath, spec.DependenciesPath[1:])
	})
	helper.Register(measureMode, func(conn *helper.Conn, dirs []string) (err error) {
		sizes := make([]int64, len(dirs))
		for i := 0; i < len(dirs) && err == nil; i++ {
			sizes[i], err = volumefs.DiskUsage(dirs[i])
		}
		return errors.Join(err, json.NewEncoder(conn).Encode(sizes))
	})
}

// Build owns the volumes of an environment's build: a new one for the result, and the project's package cache. They are
// separate mounts, so no file of the result can be a hard link into the cache, which later builds can write to.
type Build struct {
	Result, Packages transfer.Volume

	cache        *Cache
	keepAlive    *download
	project      string
	packagesFile string
	packagesSize int64 // before the build
	unlock       func()
	finish       sync.Once
	adopted      bool
}

// BeginBuild waits until no other build uses the package cache. Each image has its own, because their users can differ.
// The caller must call End.
func (c *Cache) BeginBuild(ctx context.Context, task *transfer.Task, project, image string) (b *Build, err error) {
	b = &Build{cache: c, keepAlive: &download{task: task}, project: project}
	digest := oci.BlobOf([]byte(image)).Digest
	if b.packagesFile, err = c.file(project, digest, packagesSuffix); err != nil {
		return nil, err
	}
	b.Result, b.Packages = newVolume(project, "built"), packagesVolume(project, digest)
	if b.unlock, err = c.lock(ctx, b.keepAlive, b.packagesFile); err != nil {
		return nil, err
	}
	exists, err := c.engine.HasVolume(ctx, b.Packages)
	if size, known := sizeIn(b.packagesFile); exists && known {
		b.packagesSize = size
	} else if exists {
		err = c.engine.RemoveStaging(ctx, b.Packages)
	}
	if err == nil {
		err = c.writeText(b.packagesFile, strconv.FormatInt(b.packagesSize, 10))
	}
	if err != nil {
		b.unlock()
		return nil, err
	}
	return b, nil
}

// newVolume returns a name that was never used, because apps may still mount a volume that the cache has lost.
func newVolume(project, name string) transfer.Volume {
	return transfer.Volume{Staging: strings.Join([]string{"dependencies", project, name, rand.Text()[:8]}, "-")}
}

func packagesVolume(project, digest string) transfer.Volume {
	return transfer.Volume{Staging: "packages-" + project + "-" + human.ID(digest)}
}

// sizeIn returns the size of the package cache that a file stands for.
func sizeIn(file string) (size int64, ok bool) {
	text, _ := os.ReadFile(file)
	size, err := strconv.ParseInt(string(text), 10, 64)
	return size, err == nil
}

// Measure returns how much the volumes have grown.
func (b *Build) Measure(ctx context.Context) (int64, error) {
	sizes, err := b.measure(ctx, engine.HelperVolume{Volume: b.Result, Path: spec.DependenciesPath},
		engine.HelperVolume{Volume: b.Packages, Path: environment.CacheDir})
	if err != nil {
		return 0, err
	}
	return sizes[0] + max(0, sizes[1]-b.packagesSize), nil
}

func (b *Build) measure(ctx context.Context, volumes ...engine.HelperVolume) (sizes []int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	h := engine.Helper{Mode: measureMode, Volumes: volumes}
	for _, v := range volumes {
		h.Args = append(h.Args, v.Path)
	}
	err = b.cache.engine.RunHelper(ctx, h, func(conn *engine.HelperStream) error {
		return json.NewDecoder(conn).Decode(&sizes)
	})
	if err != nil {
		return nil, fmt.Errorf("measuring the disk usage of the installation: %w", err)
	}
	return sizes, nil
}

// Send seals the result and sends it, as transfer.BuildEnvironment describes. The volume then serves as the host's copy
// of the stored dependencies.
func (b *Build) Send(ctx context.Context, stream *transfer.Stream) error {
	go b.finishPackages(ctx) // End waits for it
	err := b.cache.engine.RunHelper(ctx, engine.Helper{
		Mode:    sealMode,
		Volumes: []engine.HelperVolume{{Volume: b.Result, Path: spec.DependenciesPath, Writable: true}},
	}, func(conn *engine.HelperStream) error {
		_, err := io.CopyBuffer(stream, conn, make([]byte, bufferSize))
		return err
	})
	if err == nil {
		err = stream.CloseWrite()
	}
	id := make([]byte, len("sha256:")+64)
	if err == nil {
		_, err = io.ReadFull(stream, id)
	}
	if err != nil {
		return err
	}
	return b.adopt(ctx, string(id))
}

func (b *Build) adopt(ctx context.Context, id string) error {
	file, err := b.cache.file(b.project, id, volumeSuffix)
	if err != nil {
		return err
	}
	release, err := b.cache.lock(ctx, b.keepAlive, file)
	if err != nil {
		return err
	}
	defer release()
	if _, err = b.cache.dependencies(ctx, b.project, id); errors.Is(err, ErrMissing) {
		err = b.cache.writeText(file, b.Result.Staging)
		b.adopted = err == nil
	}
	return err
}

// End removes the result unless it was adopted.
func (b *Build) End(ctx context.Context) {
	if !b.adopted {
		_ = b.cache.engine.RemoveStaging(context.WithoutCancel(ctx), b.Result) // otherwise it expires
	}
	b.finishPackages(ctx)
	b.unlock()
	b.cache.evictPackages(context.WithoutCancel(ctx))
}

// finishPackages records the size of the package cache. One of unknown size counts as too large.
func (b *Build) finishPackages(ctx context.Context) {
	b.finish.Do(func() {
		size := int64(maxPackageCache + 1)
		sizes, err := b.measure(context.WithoutCancel(ctx),
			engine.HelperVolume{Volume: b.Packages, Path: environment.CacheDir})
		if err == nil {
			size = sizes[0]
		}
		if err := b.cache.writeText(b.packagesFile, strconv.FormatInt(size, 10)); err != nil {
			b.cache.logger.Warn("cannot record the size of a package cache", "error", err)
			os.Remove(b.packagesFile) // the next build or the sweep removes the volume
		}
	})
}
