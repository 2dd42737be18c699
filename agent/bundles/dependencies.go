package bundles

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/agent/volumefs"
	"kiosc/cluster/human"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

const (
	extractMode = "dependencies"
	extractDir  = "/target"
)

func init() {
	helper.Register(extractMode, func(conn *helper.Conn, _ []string) error {
		_, err := volumefs.Import(extractDir, conn, volumefs.ImportOptions{}, new(volumefs.Progress))
		return err
	})
}

// volumeIn returns the volume that a file refers to, or the zero value.
func volumeIn(file string) transfer.Volume {
	if !strings.HasSuffix(file, volumeSuffix) {
		return transfer.Volume{}
	}
	id, _ := os.ReadFile(file)
	return transfer.Volume{Staging: string(id)}
}

// dependencies returns the volume with a bundle, or ErrMissing.
func (c *Cache) dependencies(ctx context.Context, project, id string) (transfer.Volume, error) {
	file, err := c.file(project, id, volumeSuffix)
	if err != nil {
		return transfer.Volume{}, err
	}
	v := volumeIn(file)
	if v.Staging == "" {
		return v, ErrMissing
	}
	touch(file)
	exists, err := c.engine.HasVolume(ctx, v)
	if err == nil && !exists {
		err = ErrMissing
	}
	return v, err
}

// loadDependencies fills a new volume, unless the host has one.
func (c *Cache) loadDependencies(ctx context.Context, d *download, project string, b *wire.Bundle) error {
	file, err := c.file(project, b.ID, volumeSuffix)
	if err != nil {
		return err
	}
	release, err := c.lock(ctx, d, file)
	if err != nil {
		return err
	}
	defer release()
	if _, err := c.dependencies(ctx, project, b.ID); !errors.Is(err, ErrMissing) {
		return err
	}
	d.progress.Total += b.Size()
	v := newVolume(project, human.ID(b.ID))
	err = c.engine.RunHelper(ctx, engine.Helper{
		Mode:    extractMode,
		Volumes: []engine.HelperVolume{{Volume: v, Path: extractDir, Writable: true, Create: true}},
	}, func(conn *engine.HelperStream) error { return d.extract(conn, b) })
	if err == nil {
		err = c.writeText(file, v.Staging)
	}
	if err != nil {
		_ = c.engine.RemoveStaging(context.WithoutCancel(ctx), v) // otherwise it expires
	}
	return err
}

// extract streams a bundle from the manager to the helper.
func (d *download) extract(conn *engine.HelperStream, b *wire.Bundle) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(conn.Context())
	defer cancel(nil)
	in, out := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
	running.Go(func() {
		var err error
		for i := 0; i < len(b.Parts) && err == nil; i++ {
			err = d.copy(ctx, out, b.Parts[i])
		}
		out.CloseWithError(err)
	})
	failed := make(chan error, 1)
	running.Go(func() {
		err := rewrite(conn, in, b, engine.Destination{Dir: "."})
		if err == nil {
			err = conn.CloseWrite()
		}
		if failed <- err; err != nil {
			conn.Close()
		}
	})
	if _, err := io.Copy(io.Discard, conn); err != nil { // a helper that fails stops reading
		select {
		case cause := <-failed:
			if cause != nil {
				return cause
			}
		default:
		}
		conn.Close()
		return err
	}
	return <-failed
}
