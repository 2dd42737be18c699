package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

// prepareVolumes sets the owner of a Docker container's new volumes, and warns about VOLUME paths without one.
func (j *job) prepareVolumes(ctx context.Context, made wire.Observed) error {
	paths, err := j.engine.ImageVolumes(ctx, made.DockerID)
	if err != nil {
		return err
	}
	j.imageVolumes = wire.NewImageVolumes(slices.DeleteFunc(paths, j.order.Spec.HasBundleAt))
	if made.State != "created" {
		return nil
	}
	spec := j.order.Spec
	for _, path := range j.imageVolumes.Paths {
		if !spec.HasMountAt(path) {
			j.line("task", "warning", fmt.Sprintf("The image stores data in %s, which is discarded when the app stops "+
				"or restarts. Add a volume at this path to keep it.", path))
		}
	}
	readOnly, err := j.engine.ChownVolumes(ctx, made.DockerID, spec)
	for _, path := range readOnly {
		j.line("task", "warning", fmt.Sprintf("The app may be unable to write to %s, because the volume is not owned "+
			"by the image's user. An administrator can change its owner on the Docker host.", path))
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	// The app may not need to write, or may own its volumes already.
	j.line("task", "warning", "The app may be unable to write to a new volume: "+err.Error())
	return nil
}

// awaitVolumes ends the job without a result. The leader recovers the volumes and repeats the order.
func (j *job) awaitVolumes(ctx context.Context, missing *engine.MissingVolumesError, state string,
	now wire.Observed) error {
	j.missing = missing.Volumes
	j.expectRepeat()
	j.detail("The start is waiting, because %s.", missing)
	return errors.Join(missing, j.report(ctx, false, state, now))
}

// evict removes the Docker containers that would keep a volume from being deleted, except running apps.
func (j *job) evict(ctx context.Context, volume string) error {
	ids, err := j.engine.IdleUsersOf(ctx, j.order.Spec.Project, volume)
	for _, id := range ids {
		j.agent.followers.drain(ctx, id, drainTimeout)
		err = errors.Join(err, j.engine.Remove(ctx, id))
	}
	return err
}
