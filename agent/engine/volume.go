package engine

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/volume"

	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// ErrInUse says that a Docker container, running or not, has the volume.
var ErrInUse = errors.New("the volume is in use")

// MissingVolumesError means that no Docker container was created, because these volumes should exist and do not.
type MissingVolumesError struct{ Volumes []wire.VolumeRef }

func (e *MissingVolumesError) Error() string {
	return "the volume " + e.Volumes[0].Name + " does not exist on the Docker host"
}

// checkVolumes returns a *MissingVolumesError if one of a container's required volumes is not there. A volume without
// this cluster's labels counts as missing: Docker creates such a one whenever a container names a removed volume.
func (e *Engine) checkVolumes(ctx context.Context, spec wire.Spec) error {
	var missing []wire.VolumeRef
	for _, v := range spec.Volumes {
		if !v.Required {
			continue
		}
		if exists, err := e.HasVolume(ctx, transfer.Volume{Project: spec.Project, Name: v.Name}); err != nil {
			return err
		} else if !exists {
			missing = append(missing, wire.VolumeRef{Project: spec.Project, Name: v.Name})
		}
	}
	if len(missing) > 0 {
		return &MissingVolumesError{missing}
	}
	return nil
}

// confirmVolumes repeats checkVolumes once a new Docker container keeps its volumes from being removed. If one was
// removed in between, it removes the Docker container with Docker's empty replacement.
func (e *Engine) confirmVolumes(ctx context.Context, dockerID string, spec wire.Spec) error {
	err := e.checkVolumes(ctx, spec)
	if err == nil {
		return nil
	}
	if failed := e.removeDocker(ctx, dockerID); failed != nil {
		return explain(failed, "removing a Docker container whose volumes could not be confirmed")
	}
	if missing, ok := errors.AsType[*MissingVolumesError](err); ok {
		for _, v := range missing.Volumes {
			e.removeUnlabeled(ctx, e.volumeName(v.Project, v.Name))
		}
	}
	return err
}

// volumeName is the name of a project's volume in Docker. Each project has names of its own.
func (e *Engine) volumeName(project, name string) string {
	return e.networkName(project) + "-" + name
}

// ensureVolumes creates the missing volumes of a container, unless one of them is required.
func (e *Engine) ensureVolumes(ctx context.Context, limit time.Duration, m Making) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := e.checkVolumes(ctx, m.Spec); err != nil {
		return err
	}
	for _, v := range m.Spec.Volumes {
		if v.Required {
			continue
		}
		created, err := e.ensureVolume(ctx, limit, "the volume "+v.Name, volume.CreateOptions{
			Name: e.volumeName(m.Spec.Project, v.Name),
			Labels: map[string]string{
				labelCluster: e.cfg.ClusterID,
				labelNode:    e.cfg.NodeID,
				labelProject: m.Spec.Project,
				labelVolume:  v.Name,
				labelCreator: m.name(),
			},
		})
		if err != nil {
			return err
		}
		if created && v.Exists && m.Recreated != nil {
			m.Recreated(wire.VolumeRef{Project: m.Spec.Project, Name: v.Name})
		}
	}
	return nil
}

// ensureVolume creates a volume unless it exists. It refuses one that is not this cluster's, which may hold anybody's
// data. It must inspect first: after a restart, Docker 20.10 omits the labels when asked to create an existing volume.
func (e *Engine) ensureVolume(ctx context.Context, limit time.Duration, what string,
	options volume.CreateOptions) (created bool, err error) {
	v, err := e.docker.VolumeInspect(ctx, options.Name)
	if created = errdefs.IsNotFound(err); created {
		v, err = e.docker.VolumeCreate(ctx, options)
	}
	if err != nil {
		return false, e.judge(ctx, limit, err, "creating "+what)
	}
	if v.Labels[labelCluster] != e.cfg.ClusterID {
		return false, fmt.Errorf("a Docker volume named %s exists but is not managed by Kiosc, so it was not mounted "+
			"and its data is unchanged; use another name, or ask an administrator to check its labels", v.Name)
	}
	return created, nil
}

// Volumes lists the volumes of this cluster's projects. It ignores the node label, which is outdated on a host that has
// joined again.
func (e *Engine) Volumes(ctx context.Context) (*wire.VolumeList, error) {
	ctx, cancel := context.WithTimeout(ctx, resourcesTimeout)
	defer cancel()
	all, err := e.docker.VolumeList(ctx, volume.ListOptions{})
	if err != nil {
		return nil, explain(err, "listing volumes")
	}
	list := &wire.VolumeList{}
	for _, v := range all.Volumes {
		r := wire.VolumeRef{Project: v.Labels[labelProject], Name: v.Labels[labelVolume]}
		if v.Labels[labelCluster] == e.cfg.ClusterID && v.Name == e.volumeName(r.Project, r.Name) {
			list.Volumes = append(list.Volumes, r)
		}
	}
	if len(list.Volumes) > wire.MaxVolumes {
		return nil, fmt.Errorf("the host has more than %d volumes", wire.MaxVolumes)
	}
	return list, nil
}

// RemoveVolume removes a volume of a project with its data. One that is gone already is a success; one that a Docker
// container has is left, with ErrInUse.
func (e *Engine) RemoveVolume(ctx context.Context, project, name string) error {
	return e.removeVolume(ctx, e.volumeName(project, name), name)
}

func (e *Engine) removeVolume(ctx context.Context, dockerName, name string) error {
	limit := limitOf(ctx, callTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	e.evictHelpers(ctx, dockerName)
	there, err := e.docker.VolumeInspect(ctx, dockerName)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return explain(err, "inspecting the volume "+name)
	}
	if there.Labels[labelCluster] != e.cfg.ClusterID {
		return nil // somebody else's, whatever it is called
	}
	switch err := e.docker.VolumeRemove(ctx, there.Name, false); {
	case err == nil, errdefs.IsNotFound(err):
		return nil
	case errdefs.IsConflict(err):
		return ErrInUse
	default:
		return e.judge(ctx, limit, err, "removing the volume "+name)
	}
}

// ImageVolumes returns the VOLUME paths of a Docker container's image.
func (e *Engine) ImageVolumes(ctx context.Context, dockerID string) ([]string, error) {
	info, err := e.inspect(ctx, dockerID)
	if err != nil {
		return nil, err
	}
	return volumePaths(info.Config.Volumes), nil
}

func volumePaths(declared map[string]struct{}) (paths []string) {
	for dir := range declared {
		paths = append(paths, path.Join("/", dir))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// IdleUsersOf returns the IDs of this cluster's Docker containers that mount a volume, except apps that run.
func (e *Engine) IdleUsersOf(ctx context.Context, project, name string) (ids []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	users, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: filters.NewArgs(
		filters.Arg("volume", e.volumeName(project, name)), filters.Arg("label", labelCluster+"="+e.cfg.ClusterID))})
	for _, c := range users {
		if isHelper(c.Labels) || c.State != container.StateRunning && c.State != container.StatePaused {
			ids = append(ids, c.ID)
		}
	}
	return ids, explain(err, "listing the Docker containers that mount a volume")
}
