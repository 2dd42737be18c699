package engine

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"kiosc/cluster/wire"
)

// DataRoot describes Docker's data directory.
type DataRoot struct {
	Path string
	// Dirs are its subdirectories with volumes and writable layers.
	Dirs []string
}

const (
	volumesDir = "volumes"
	// overlayDriver is the only storage driver whose writable layers are plain directories in the data root.
	overlayDriver = "overlay2"
)

// DataRoot returns the data directory on the Docker Engine's machine.
func (e *Engine) DataRoot(ctx context.Context) (DataRoot, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.docker.Info(ctx)
	if err != nil {
		return DataRoot{}, explain(err, "reading Docker's data root")
	}
	root := DataRoot{Path: info.DockerRootDir, Dirs: []string{volumesDir}}
	if info.Driver == overlayDriver {
		root.Dirs = append(root.Dirs, overlayDriver)
	}
	return root, nil
}

// VolumeDir returns the directory of a project's volume, relative to the data root.
func (e *Engine) VolumeDir(v wire.VolumeRef) string {
	return volumeDir(e.volumeName(v.Project, v.Name))
}

func volumeDir(name string) string { return path.Join(volumesDir, name, "_data") }

// VolumeCreator returns the name of the Docker container for which a volume was created, if any.
func (e *Engine) VolumeCreator(ctx context.Context, v wire.VolumeRef) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.VolumeInspect(ctx, e.volumeName(v.Project, v.Name))
	return found.Labels[labelCreator], explain(err, "inspecting a volume")
}

// DiskUser is one of this node's Docker containers with the storage that it can write to.
type DiskUser struct {
	wire.DiskUser
	Name    string
	Running bool // or paused
	Volumes []wire.VolumeRef
	// Anonymous are the directories of its anonymous volumes, relative to the data root.
	Anonymous []string
	// Copied is how much of them is the copy of its bundles, in bytes.
	Copied int64
}

// DiskUsers lists this node's Docker containers, including stopped ones.
func (e *Engine) DiskUsers(ctx context.Context) (users []DiskUser, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: e.mine()})
	if err != nil {
		return nil, explain(err, "listing Docker containers")
	}
	running := []container.ContainerState{container.StateRunning, container.StatePaused, container.StateRestarting}
	for _, c := range found {
		user := DiskUser{
			DiskUser: wire.DiskUser{Instance: c.Labels[labelContainer], DockerID: c.ID},
			Name:     nameOf(c.Names),
			Running:  slices.Contains(running, c.State),
		}
		user.Copied, _ = strconv.ParseInt(c.Labels[labelCopied], 10, 64)
		project := c.Labels[labelProject]
		prefix := e.volumeName(project, "")
		for _, m := range c.Mounts {
			switch {
			case m.Type != mount.TypeVolume:
			case len(m.Name) == 64 && dockerID.MatchString(m.Name):
				user.Anonymous = append(user.Anonymous, volumeDir(m.Name))
			case len(m.Name) > len(prefix) && m.Name[:len(prefix)] == prefix:
				user.Volumes = append(user.Volumes, wire.VolumeRef{Project: project, Name: m.Name[len(prefix):]})
			}
		}
		users = append(users, user)
	}
	return users, nil
}

// LayerDir returns the directory of a writable layer, relative to the data root, or "" if it needs LayerSize.
func (e *Engine) LayerDir(ctx context.Context, dockerID string) (string, error) {
	info, err := e.inspect(ctx, dockerID)
	if err != nil || info.GraphDriver.Name != overlayDriver || info.GraphDriver.Data["UpperDir"] == "" {
		return "", err
	}
	return path.Join(overlayDriver, filepath.Base(filepath.Dir(info.GraphDriver.Data["UpperDir"])), "diff"), nil
}

// LayerSize has Docker measure a writable layer. The containerd image store counts allocated blocks. Only ctx limits
// the duration.
func (e *Engine) LayerSize(ctx context.Context, dockerID string) (int64, error) {
	info, _, err := e.docker.ContainerInspectWithRaw(ctx, dockerID, true)
	switch {
	case errdefs.IsNotFound(err):
		return 0, ErrNotFound
	case err != nil:
		return 0, explain(err, "measuring a writable layer")
	case info.SizeRw == nil:
		return 0, nil
	}
	return max(*info.SizeRw, 0), nil
}

// OnHelperWrite has f called with each project volume that a helper container may have changed.
func (e *Engine) OnHelperWrite(f func(...wire.VolumeRef)) {
	e.helpers.mu.Lock()
	defer e.helpers.mu.Unlock()
	e.helpers.written = f
}

func (e *Engine) announceWrites(h Helper) {
	e.helpers.mu.Lock()
	written := e.helpers.written
	e.helpers.mu.Unlock()
	for _, v := range h.Volumes {
		if written != nil && v.Writable && v.Volume.Staging == "" {
			written(wire.VolumeRef{Project: v.Volume.Project, Name: v.Volume.Name})
		}
	}
}

// Space describes a file system, in bytes. Used and Free do not add up to Total if blocks are reserved for root.
type Space struct {
	Used, Free, Total int64
}

// Spaces returns the file system of the volumes, and then that of the writable layers if it is another one. It works
// once Disks has succeeded.
func (e *Engine) Spaces() (spaces []Space, err error) {
	paths := e.dataPaths.Load()
	if paths == nil {
		return nil, ErrElsewhere
	}
	var first syscall.Statfs_t
	for i, path := range *paths {
		var s syscall.Statfs_t
		if err := syscall.Statfs(path, &s); err != nil {
			return nil, fmt.Errorf("measuring the free space of %s: %w", path, err)
		}
		if i == 0 {
			first = s
		} else if s.Blocks == first.Blocks && (s.Fsid == first.Fsid || path == "/") { // an overlay has its own ID
			continue
		}
		block := int64(s.Bsize)
		spaces = append(spaces, Space{
			Used:  int64(s.Blocks-s.Bfree) * block,
			Free:  int64(s.Bavail) * block,
			Total: int64(s.Blocks) * block,
		})
	}
	return spaces, nil
}
