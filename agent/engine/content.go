package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"kiosc/cluster/transfer"
)

const (
	// labelCopied has Content.Size, which does not count as the app's own disk usage.
	labelCopied = "kiosc.copied"
	// minCopyRate extends the deadline of a copy, in bytes per second.
	minCopyRate = 256 << 10
	maxOwners   = 1000
)

// Content is what the bundles of a start become in Docker.
type Content struct {
	Copies []Copy
	// Dependencies is the staging volume for wire.Spec.Dependencies.
	Dependencies transfer.Volume
}

// Copy is a directory tree that is copied into an anonymous volume. That hides the image's files at its path, is
// writable even if the root is not, and is removed with the Docker container.
type Copy struct {
	Path string
	// Size is the disk space that the files take.
	Size int64
	// Write writes a tar archive that begins with Destination.Dir. It may be called more than once.
	Write func(io.Writer, Destination) error
}

// Destination describes where a Copy is extracted.
type Destination struct {
	// Dir is the prefix for all paths.
	Dir string
	// UID and GID are those of the image's user.
	UID, GID int
	// Mounts are the other mount points below the copy, relative to it. Skipped is called for each file that one hides.
	Mounts  []string
	Skipped func(mount string)
}

// Size returns the disk space that the copies take.
func (c *Content) Size() (size int64) {
	for _, one := range c.Copies {
		size += one.Size
	}
	return size
}

func (e *Engine) contentMounts(m Making) (mounts []mount.Mount) {
	empty := &mount.VolumeOptions{NoCopy: true}
	for _, one := range m.Content.Copies {
		mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Target: one.Path, VolumeOptions: empty})
	}
	if m.Spec.Dependencies != nil {
		mounts = append(mounts, mount.Mount{
			Type:          mount.TypeVolume,
			Source:        e.dockerVolume(m.Content.Dependencies),
			Target:        m.Spec.Dependencies.Path,
			ReadOnly:      true,
			VolumeOptions: empty,
		})
	}
	return mounts
}

// Fill copies the content into a Docker container that was just created with it, and removes that if it fails. It
// returns the mount points that hide some of the files. If the dependencies have vanished, the error is ErrNoVolume.
func (e *Engine) Fill(ctx context.Context, dockerID string, content Content) (hiding []string, err error) {
	limit := limitOf(ctx, callTimeout) + time.Duration(content.Size()/minCopyRate)*time.Second
	filling, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if content.Dependencies.Staging != "" { // Docker creates an empty volume in place of a missing one
		err = e.findVolume(filling, content.Dependencies)
	}
	if err == nil && len(content.Copies) > 0 {
		hiding, err = e.fill(filling, dockerID, content)
	}
	if err == nil {
		return hiding, nil
	}
	ctx = context.WithoutCancel(ctx)
	_ = e.Remove(ctx, dockerID) // otherwise the next start or inventory does
	switch {
	case errors.Is(err, ErrNoVolume):
		filling, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		e.removeUnlabeled(filling, e.dockerVolume(content.Dependencies))
	case !errors.Is(err, context.DeadlineExceeded) && check(ctx, e.docker) == nil:
		// Docker can close the connection when it rejects an archive, which must not look like an outage.
		return nil, fmt.Errorf("copying the app's files: %s", err.Error())
	}
	return nil, e.judge(ctx, limit, err, "copying the app's files")
}

func (e *Engine) fill(ctx context.Context, dockerID string, content Content) (hiding []string, err error) {
	app, err := e.inspect(ctx, dockerID)
	if err != nil {
		return nil, err
	}
	var volumes []mount.Mount
	for _, one := range content.Copies {
		at := slices.IndexFunc(app.Mounts, func(m container.MountPoint) bool { return m.Destination == one.Path })
		if at < 0 {
			return nil, fmt.Errorf("the Docker container has no volume at %s", one.Path)
		}
		volumes = append(volumes, mount.Mount{Type: mount.TypeVolume, Source: app.Mounts[at].Name, Target: one.Path})
	}
	copyAll := func(target string, dir func(mount.Mount) string) error {
		uid, gid, err := e.ownerOf(ctx, target, app)
		for i := 0; i < len(volumes) && err == nil; i++ {
			root := volumes[i].Target + "/"
			to := Destination{Dir: dir(volumes[i])[1:], UID: uid, GID: gid, Skipped: func(mount string) {
				if !slices.Contains(hiding, root+mount) {
					hiding = append(hiding, root+mount)
				}
			}}
			for _, m := range app.Mounts {
				if below, ok := strings.CutPrefix(m.Destination, root); ok {
					to.Mounts = append(to.Mounts, below)
				}
			}
			err = e.copyTo(ctx, target, content.Copies[i], to)
		}
		return err
	}
	// A link in the image could lead a copy into another mount. Only a container without any can skip the helper.
	others := slices.DeleteFunc(slices.Clone(app.Mounts), func(m container.MountPoint) bool {
		return m.Name == volumes[0].Source || m.Name == e.dockerVolume(content.Dependencies)
	})
	if len(others) == 0 && !app.HostConfig.ReadonlyRootfs && !e.podman {
		err := copyAll(dockerID, func(v mount.Mount) string { return v.Target })
		if err == nil || !strings.Contains(err.Error(), "cannot overwrite non-directory") { // the path is a link
			return hiding, err
		}
	}
	helper, err := e.createHelper(ctx, app, volumes)
	if err != nil {
		return nil, err
	}
	defer e.removeIdleHelper(ctx, helper)
	err = copyAll(helper, func(v mount.Mount) string { return path.Join(helperDir, v.Source) })
	return hiding, err
}

// copyTo extracts at the root, because Docker ignores the metadata of the destination itself, and rejects relative
// links that leave it.
func (e *Engine) copyTo(ctx context.Context, dockerID string, one Copy, to Destination) error {
	body, archive := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := one.Write(archive, to)
		archive.CloseWithError(err)
		written <- err
	}()
	err := e.docker.CopyToContainer(ctx, dockerID, "/", body, container.CopyToContainerOptions{})
	body.Close()
	if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
		return cause
	}
	return err
}

// owners caches the IDs of images' users, because Docker starts a process for each file that it reads.
type owners struct {
	mu  sync.Mutex
	ids map[string][2]int // by image ID
}

// ownerOf returns the IDs of an app's user. It reads the account files in a Docker container with the same image.
func (e *Engine) ownerOf(ctx context.Context, dockerID string, app container.InspectResponse) (uid, gid int,
	err error) {
	if isRoot(app.Config.User) {
		return 0, 0, nil
	}
	e.owners.mu.Lock()
	ids, known := e.owners.ids[app.Image]
	e.owners.mu.Unlock()
	if known {
		return ids[0], ids[1], nil
	}
	if uid, gid, err = e.resolveUser(ctx, dockerID, app.Config.User); err != nil {
		return 0, 0, err
	}
	e.owners.mu.Lock()
	defer e.owners.mu.Unlock()
	if e.owners.ids == nil || len(e.owners.ids) >= maxOwners {
		e.owners.ids = make(map[string][2]int)
	}
	e.owners.ids[app.Image] = [2]int{uid, gid}
	return uid, gid, nil
}
