package engine

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"

	"kiosc/cluster/wire"
)

const (
	// labelCreator has the name of the Docker container that a volume was created for.
	labelCreator = "kiosc.creator"
	// helperDir is where a helper container mounts the volumes.
	helperDir = "/.kiosc-volumes"
)

// ChownVolumes makes the user of a created Docker container the owner of its new volumes. Only a volume's top directory
// changes, and never if an app has stored data in it. It returns the paths of those that the user cannot write to.
//
// It uses Docker's archive API, so it needs no shell in the image and no access to the host's files.
func (e *Engine) ChownVolumes(ctx context.Context, dockerID string, spec wire.Spec) (readOnly []string, err error) {
	if len(spec.Volumes) == 0 {
		return nil, nil
	}
	app, err := e.inspect(ctx, dockerID)
	if err != nil || isRoot(app.Config.User) {
		return nil, err
	}
	limit := limitOf(ctx, callTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	readOnly, err = e.chownVolumes(ctx, app, e.mounts(spec))
	return readOnly, e.judge(ctx, limit, err, "setting the owner of the volumes")
}

func (e *Engine) chownVolumes(ctx context.Context, app container.InspectResponse,
	volumes []mount.Mount) (readOnly []string, err error) {
	helper, err := e.createHelper(ctx, app, volumes)
	if err != nil {
		return nil, err
	}
	defer e.removeIdleHelper(ctx, helper)
	uid, gid, err := e.resolveUser(ctx, helper, app.Config.User)
	if err != nil {
		return nil, err
	}
	for _, v := range volumes {
		dir, empty, err := e.statDirectory(ctx, helper, path.Join(helperDir, v.Source))
		if err != nil {
			return nil, err
		}
		if dir.Uid == uid {
			continue
		}
		switch free, err := e.mayChown(ctx, v.Source, app, dir.Uid, empty); {
		case err != nil:
			return nil, err
		case free:
			header := tar.Header{Typeflag: tar.TypeDir, Name: v.Source + "/", Uid: uid, Gid: gid,
				Mode: dir.Mode | 0o700, ModTime: dir.ModTime}
			if err := e.extractHeader(ctx, helper, &header); err != nil {
				return nil, err
			}
		case uid != 0 && dir.Mode&0o002 == 0 && (dir.Gid != gid || dir.Mode&0o020 == 0):
			readOnly = append(readOnly, v.Target)
		}
	}
	return readOnly, nil
}

// mayChown reports whether a volume can get another owner without taking it from an app. An empty one may need that
// repeatedly, because Docker resets its owner to that of the image's directory for each new container.
func (e *Engine) mayChown(ctx context.Context, name string, app container.InspectResponse, owner int,
	empty bool) (bool, error) {
	if unused, err := e.neverUsed(ctx, name, app.Image); unused || err != nil || !empty {
		return unused, err
	}
	if owner == 0 {
		return true, nil
	}
	return e.unshared(ctx, name, app)
}

// createHelper creates a Docker container that has the app's image and volumes, and never runs. The app's own is
// unsuitable: its root may be read-only, its mount points may be symbolic links or nested, and it has data mounts.
//
// The helper has generation 0, so that after a crash it is removed like any outdated Docker container.
func (e *Engine) createHelper(ctx context.Context, app container.InspectResponse,
	volumes []mount.Mount) (string, error) {
	config := &container.Config{Image: app.Image, Entrypoint: []string{helperDir}, Labels: maps.Clone(app.Config.Labels)}
	config.Labels[labelGeneration] = "0"
	host := &container.HostConfig{NetworkMode: "none", Tmpfs: make(map[string]string)}
	for _, dir := range volumePaths(app.Config.Volumes) {
		host.Tmpfs[dir] = "" // or Docker would copy it to an anonymous volume
	}
	for _, v := range volumes {
		v.Target, v.VolumeOptions = path.Join(helperDir, v.Source), &mount.VolumeOptions{NoCopy: true}
		host.Mounts = append(host.Mounts, v)
	}
	made, err := e.docker.ContainerCreate(ctx, config, host, nil, nil, "")
	return made.ID, err
}

// removeIdleHelper removes the result of createHelper.
func (e *Engine) removeIdleHelper(ctx context.Context, helper string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
	defer cancel()
	if err := e.removeDocker(ctx, helper); err != nil {
		e.logger.Warn("cannot remove a helper container; the next inventory will retry", "id", helper, "error", err)
	}
}

// neverUsed reports whether a volume was created for a Docker container of this image that has not started yet. Any
// files in it are then copies from the image.
func (e *Engine) neverUsed(ctx context.Context, name, imageID string) (bool, error) {
	v, err := e.docker.VolumeInspect(ctx, name)
	if err != nil || v.Labels[labelCreator] == "" {
		return false, err
	}
	creator, err := e.docker.ContainerInspect(ctx, v.Labels[labelCreator])
	if errdefs.IsNotFound(err) {
		return false, nil
	}
	return err == nil && creator.Image == imageID && creator.State.Status == container.StateCreated, err
}

// unshared reports whether no other instance mounts a volume with another image, whose user may own it.
func (e *Engine) unshared(ctx context.Context, name string, app container.InspectResponse) (bool, error) {
	users, err := e.docker.ContainerList(ctx, container.ListOptions{
		All:     true,
		Filters: filters.NewArgs(filters.Arg("volume", name)),
	})
	return !slices.ContainsFunc(users, func(c container.Summary) bool {
		return c.ImageID != app.Image && c.Labels[labelContainer] != app.Config.Labels[labelContainer]
	}), err
}

// statDirectory reads no more than the first two headers of a directory's archive.
func (e *Engine) statDirectory(ctx context.Context, dockerID, dir string) (header *tar.Header, empty bool, err error) {
	content, _, err := e.docker.CopyFromContainer(ctx, dockerID, dir)
	if err != nil {
		return nil, false, err
	}
	defer content.Close()
	archive := tar.NewReader(content)
	if header, err = archive.Next(); err != nil {
		return nil, false, err
	}
	if _, err = archive.Next(); errors.Is(err, io.EOF) {
		return header, true, nil
	}
	return header, false, err
}

// extractHeader applies a directory's owner and mode. Docker keeps its content.
func (e *Engine) extractHeader(ctx context.Context, helper string, header *tar.Header) error {
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	if err := errors.Join(archive.WriteHeader(header), archive.Close()); err != nil {
		return err
	}
	return e.docker.CopyToContainer(ctx, helper, helperDir, &content, container.CopyToContainerOptions{})
}

// keepOwners stops Docker from populating a volume that it has already populated from the same directory of the same
// image. If the volume is still empty, that would return it to root while another instance uses it.
func (e *Engine) keepOwners(ctx context.Context, imageID string, volumes []mount.Mount) error {
	if len(volumes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := filters.NewArgs(filters.Arg("status", "created"), filters.Arg("status", "running"),
		filters.Arg("status", "paused"))
	for _, v := range volumes {
		args.Add("volume", v.Source)
	}
	others, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: args})
	for _, other := range others {
		for i, v := range volumes {
			same := func(m container.MountPoint) bool { return m.Name == v.Source && m.Destination == v.Target }
			if other.ImageID == imageID && slices.ContainsFunc(other.Mounts, same) {
				volumes[i].VolumeOptions = &mount.VolumeOptions{NoCopy: true}
			}
		}
	}
	return explain(err, "listing the Docker containers that share a volume")
}
