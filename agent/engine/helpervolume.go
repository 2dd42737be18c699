package engine

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/volume"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// labelStaging has the ID of a staging volume. Such a volume has no project or volume label.
const labelStaging = "kiosc.staging"

// ErrNoVolume means that the Docker host has no such volume of this cluster.
var ErrNoVolume = msg.Error("the volume does not exist on the Docker host")

var stagingID = regexp.MustCompile(`^[\w.-]{1,128}$`)

// HelperVolume is a mount of a helper container.
type HelperVolume struct {
	Volume transfer.Volume
	// Path is the mount point, such as /volume.
	Path     string
	Writable bool
	// Create creates a missing volume. Otherwise, that is ErrNoVolume.
	Create bool
}

// dockerVolume returns Docker's name of a volume. The dot keeps staging volumes apart from those of projects.
func (e *Engine) dockerVolume(v transfer.Volume) string {
	if v.Staging != "" {
		return e.networkName(".staging-" + v.Staging)
	}
	return e.volumeName(v.Project, v.Name)
}

func (e *Engine) prepareHelperVolume(ctx context.Context, v HelperVolume) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if !v.Create {
		return e.findVolume(ctx, v.Volume)
	}
	labels := map[string]string{labelCluster: e.cfg.ClusterID, labelNode: e.cfg.NodeID}
	switch {
	case stagingID.MatchString(v.Volume.Staging):
		labels[labelStaging] = v.Volume.Staging
	case v.Volume.Staging == "" && v.Volume.Project != "" && v.Volume.Name != "":
		labels[labelProject], labels[labelVolume] = v.Volume.Project, v.Volume.Name
	default:
		return fmt.Errorf("invalid volume %q", v.Volume)
	}
	_, err := e.ensureVolume(ctx, callTimeout, "the volume "+v.Volume.Name,
		volume.CreateOptions{Name: e.dockerVolume(v.Volume), Labels: labels})
	return err
}

func (e *Engine) findVolume(ctx context.Context, v transfer.Volume) error {
	found, err := e.docker.VolumeInspect(ctx, e.dockerVolume(v))
	if errdefs.IsNotFound(err) || err == nil && found.Labels[labelCluster] != e.cfg.ClusterID {
		return ErrNoVolume
	}
	return explain(err, "inspecting the volume "+v.Name)
}

// removeUnlabeled removes a volume that Docker has just created implicitly, whose name would otherwise stay blocked.
func (e *Engine) removeUnlabeled(ctx context.Context, name string) {
	found, err := e.docker.VolumeInspect(ctx, name)
	if err != nil || len(found.Labels) > 0 {
		return
	}
	if created, err := time.Parse(time.RFC3339, found.CreatedAt); err == nil && time.Since(created) < callTimeout {
		_ = e.docker.VolumeRemove(ctx, name, false)
	}
}

// HasVolume reports whether a volume of this cluster exists.
func (e *Engine) HasVolume(ctx context.Context, v transfer.Volume) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := e.findVolume(ctx, v)
	if errors.Is(err, ErrNoVolume) {
		return false, nil
	}
	return err == nil, err
}

// CheckUnmounted fails with ErrInUse if a running or paused Docker container other than a helper mounts the volume.
func (e *Engine) CheckUnmounted(ctx context.Context, v transfer.Volume) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	users, err := e.docker.ContainerList(ctx, container.ListOptions{
		Filters: filters.NewArgs(filters.Arg("volume", e.dockerVolume(v))),
	})
	if i := slices.IndexFunc(users, func(c container.Summary) bool { return !isHelper(c.Labels) }); i >= 0 {
		return msg.Error(msg.New("the volume is in use by the Docker container %s", nameOf(users[i].Names)), ErrInUse)
	}
	return explain(err, "listing the Docker containers that mount a volume")
}

// RemoveStaging removes a staging volume, if it exists.
func (e *Engine) RemoveStaging(ctx context.Context, v transfer.Volume) error {
	if v.Staging == "" {
		return errors.New("the volume is not a staging volume")
	}
	return e.removeVolume(Limited(ctx, removeStagingTimeout), e.dockerVolume(v), v.Name)
}

// removeStagingTimeout allows for millions of files.
const removeStagingTimeout = 10 * time.Minute

func (e *Engine) removeStaleStaging(ctx context.Context, before time.Time, keep []string) error {
	list, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.VolumeList(list, volume.ListOptions{
		Filters: filters.NewArgs(filters.Arg("label", labelCluster+"="+e.cfg.ClusterID),
			filters.Arg("label", labelStaging)),
	})
	if err != nil {
		return explain(err, "listing staging volumes")
	}
	for _, v := range found.Volumes {
		if created, err := time.Parse(time.RFC3339, v.CreatedAt); err != nil || created.After(before) ||
			slices.Contains(keep, v.Labels[labelStaging]) {
			continue
		}
		err := e.RemoveStaging(ctx, transfer.Volume{Staging: v.Labels[labelStaging]})
		if err != nil && !errors.Is(err, ErrInUse) {
			return err
		}
	}
	return nil
}
