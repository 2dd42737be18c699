package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/docker/api/types/system"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// ErrElsewhere says that this process can't see where Docker keeps its data.
var ErrElsewhere = errors.New("the agent cannot access this Docker Engine's data directory")

const (
	// containerFile is a file that Docker mounts into each Docker container from where it keeps its data.
	containerFile = "/etc/hostname"

	containerdConfig      = "/etc/containerd/config.toml"
	containerdSocket      = "/run/containerd/containerd.sock"
	defaultContainerdRoot = "/var/lib/containerd"
)

// Disks measures the file system of Docker's data root, and that of containerd's root if the images are there. The one
// with the least free space comes first. The error is ErrElsewhere for an engine on another machine.
func (e *Engine) Disks(ctx context.Context) (disks []wire.DiskSpace, err error) {
	paths := e.dataPaths.Load()
	if e.dataStale.Swap(false) || paths == nil {
		found, err := e.findData(ctx)
		if errors.Is(err, ErrElsewhere) {
			e.dataPaths.Store(nil)
		}
		if err != nil {
			e.dataStale.Store(true)
			return nil, err
		}
		paths = &found
		e.dataPaths.Store(paths)
	}
	for _, path := range *paths {
		var s syscall.Statfs_t
		if err := syscall.Statfs(path, &s); err != nil {
			return nil, &fs.PathError{Op: "measuring the free space of", Path: path, Err: err}
		}
		disks = append(disks, wire.DiskSpace{Free: s.Bavail * uint64(s.Bsize), Total: s.Blocks * uint64(s.Bsize)})
	}
	slices.SortFunc(disks, func(a, b wire.DiskSpace) int { return cmp.Compare(a.Free, b.Free) })
	return disks, nil
}

// findData returns a path on each file system with Docker's data.
func (e *Engine) findData(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.docker.Info(ctx)
	if err != nil {
		return nil, explain(err, "reading Docker's data root")
	}
	local, err := e.Local(ctx)
	if err != nil {
		return nil, err
	}
	root := e.containerdRoot(&info)
	var paths []string
	switch _, err := os.Stat(info.DockerRootDir); {
	case err == nil && local:
		paths = []string{info.DockerRootDir}
	case len(selfByMounts()) > 0 && strings.HasPrefix(e.docker.DaemonHost(), "unix://"):
		paths = []string{containerFile} // in a Docker container of this engine
		if root != "" {
			root = "/" // its writable layer is in containerd's root
		}
	case local && errors.Is(err, fs.ErrPermission):
		e.Warn("disk", msg.New("The disk with Docker's data is not monitored, because the agent cannot access %s. %s",
			info.DockerRootDir, accessRemedy(info.DockerRootDir)))
		fallthrough
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrElsewhere, err)
	default:
		return nil, ErrElsewhere
	}
	var warning msg.Text
	if _, err := os.Stat(root); err == nil {
		paths = append(paths, root)
	} else if root != "" {
		warning = msg.New("The disk with Docker's images is not monitored, because the agent cannot access %s. Set "+
			"KIOSC_CONTAINERD_ROOT to containerd's root directory.", root)
		if errors.Is(err, fs.ErrPermission) {
			warning = msg.Join(" ", warning, accessRemedy(root))
		}
	}
	e.Warn("disk", warning)
	return paths, nil
}

// rootSetting matches the top-level key "root" of a TOML file, which precedes the first table.
var rootSetting = regexp.MustCompile(`\A(?:[ \t]*(?:[^\[ \t\n].*)?\n)*?[ \t]*root[ \t]*=[ \t]*["']([^"'\n]+)["']`)

// containerdRoot returns the directory with images and writable layers, or "" if they are in Docker's data root.
// Docker's API does not report it.
func (e *Engine) containerdRoot(info *system.Info) string {
	switch {
	case !slices.Contains(info.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"}):
		return ""
	case e.cfg.ContainerdRoot != "":
		return e.cfg.ContainerdRoot
	case ownsContainerd(info):
		return ""
	}
	config, err := os.ReadFile(containerdConfig)
	var warning msg.Text
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		warning = msg.New("The agent may monitor the wrong disk, because it cannot read containerd's configuration "+
			"(%s). Set KIOSC_CONTAINERD_ROOT to containerd's root directory.", err.Error())
	}
	e.Warn("containerd", warning)
	if match := rootSetting.FindSubmatch(config); match != nil {
		return string(match[1])
	}
	return defaultContainerdRoot
}

// ownsContainerd reports whether dockerd has started its own containerd, whose root is in Docker's data root.
func ownsContainerd(info *system.Info) bool {
	if info.Containerd != nil {
		return strings.HasSuffix(info.Containerd.Address, "docker/containerd/containerd.sock")
	}
	// Docker 26 and older do not report the address. They prefer the system's containerd if that is running.
	_, own := os.Stat(filepath.Join(info.DockerRootDir, "containerd", "daemon"))
	_, shared := os.Stat(containerdSocket)
	// Only root can look into Docker's data root.
	return (own == nil || errors.Is(own, fs.ErrPermission)) && errors.Is(shared, fs.ErrNotExist)
}
