package engine

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"kiosc/agent/helper"
	"kiosc/cluster/environment"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
)

// Measuring the volumes of a build is expensive. While the disk's free space shows that they are within their limit,
// it happens every measureEvery, and if that is unknown, every measureBlindEvery.
const measureEvery, measureBlindEvery = 30 * time.Second, 3 * time.Second

// Builder makes an Installation run the builder of environments instead of a shell command.
type Builder struct {
	// Result and Cache are staging volumes, which are created if necessary and stay.
	Result, Cache transfer.Volume
	// Measure returns how much the volumes have grown.
	Measure func(context.Context) (int64, error)
	// Succeeded takes the place of Installation.Files. No process of the build is left when it is called.
	Succeeded func() error

	mu         sync.Mutex
	size, free int64 // at measuredAt
	measuredAt time.Time
}

// prepareBuilder adds the command and the volumes to the description of an installation.
func (e *Engine) prepareBuilder(ctx context.Context, b *Builder, config *container.Config,
	host *container.HostConfig) error {
	config.Entrypoint, config.Cmd = helper.Command(environment.BuilderMode), []string{}
	for _, v := range []HelperVolume{
		{Volume: b.Result, Path: spec.DependenciesPath, Create: true},
		{Volume: b.Cache, Path: environment.CacheDir, Create: true},
	} {
		if err := e.prepareHelperVolume(ctx, v); err != nil {
			return err
		}
		delete(host.Tmpfs, v.Path)
		host.Mounts = append(host.Mounts, mount.Mount{Type: mount.TypeVolume, Source: e.dockerVolume(v.Volume),
			Target: v.Path, VolumeOptions: &mount.VolumeOptions{NoCopy: true}})
	}
	spaces, _ := e.Spaces() // unknown for an engine on another machine
	if b.measuredAt = time.Now(); len(spaces) > 0 {
		b.free = spaces[0].Free
	}
	return nil
}

// copyBuilder copies this binary, and lets any user of the image write to the cache.
func (e *Engine) copyBuilder(ctx context.Context, dockerID string) error {
	binary, err := os.Open(RunningBinary())
	if err != nil {
		return fmt.Errorf("reading the agent's binary: %w", err)
	}
	defer binary.Close()
	info, err := binary.Stat()
	if err != nil {
		return fmt.Errorf("reading the agent's binary: %w", err)
	}
	files := oci.Pipe(func(w io.Writer) error {
		archive := tar.NewWriter(w)
		cache := tar.Header{Typeflag: tar.TypeDir, Name: environment.CacheDir[1:] + "/", Mode: 0o777, ModTime: time.Now()}
		return errors.Join(archive.WriteHeader(&cache), packFile(archive, helper.Binary[1:], binary, info.Size()),
			archive.Close())
	})
	defer files.Close()
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	return explain(e.docker.CopyToContainer(ctx, dockerID, "/", files, container.CopyToContainerOptions{}),
		"copying the builder")
}

// usage returns the last known growth of the volumes. It measures them if they may have reached the limit.
func (b *Builder) usage(ctx context.Context, spaces []Space, limit int64) (_ int64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	free, every := b.free, measureBlindEvery
	if len(spaces) > 0 {
		free, every = spaces[0].Free, measureEvery
	}
	if time.Since(b.measuredAt) >= every || b.size+b.free-free >= limit {
		b.size, err = b.Measure(ctx)
		b.free, b.measuredAt = free, time.Now()
	}
	return b.size, err
}

// readFailure returns the content of environment.FailureFile. Without it, the exit code has to explain the failure.
func (e *Engine) readFailure(ctx context.Context, dockerID string) string {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	files, _, err := e.docker.CopyFromContainer(ctx, dockerID, environment.FailureFile)
	if err != nil {
		return ""
	}
	defer files.Close()
	archive := tar.NewReader(files)
	if h, err := archive.Next(); err != nil || h.Typeflag != tar.TypeReg || h.Size > environment.MaxFailureFile {
		return ""
	}
	text, _ := io.ReadAll(archive) // a truncated text is not valid JSON
	return strings.ToValidUTF8(string(text), "?")
}
