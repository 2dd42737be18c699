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
func (x *execution) prepareVolumes(ctx context.Context, made wire.Observed) error {
	paths, err := x.engine.ImageVolumes(ctx, made.DockerID)
	if err != nil {
		return err
	}
	x.imageVolumes = wire.NewImageVolumes(slices.DeleteFunc(paths, x.order.Spec.HasBundleAt))
	if made.State != "created" {
		return nil
	}
	spec := x.order.Spec
	for _, path := range x.imageVolumes.Paths {
		if !spec.HasMountAt(path) {
			x.line("task", "warning", fmt.Sprintf("The image stores data in %s, which is discarded when the app stops "+
				"or restarts. Add a volume at this path to keep it.", path))
		}
	}
	readOnly, err := x.engine.ChownVolumes(ctx, made.DockerID, spec)
	for _, path := range readOnly {
		x.line("task", "warning", fmt.Sprintf("The app may be unable to write to %s, because the volume is not owned "+
			"by the image's user. An administrator can change its owner on the Docker host.", path))
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	// The app may not need to write, or may own its volumes already.
	x.line("task", "warning", "The app may be unable to write to a new volume: "+err.Error())
	return nil
}

// awaitVolumes ends the order without a result. The leader recovers the volumes and repeats the order.
func (x *execution) awaitVolumes(ctx context.Context, missing *engine.MissingVolumesError, state string,
	now wire.Observed) error {
	x.missing = missing.Volumes
	x.expectRepeat()
	x.detail("The start is waiting, because %s.", missing)
	return errors.Join(missing, x.report(ctx, false, state, now))
}

// evict removes the Docker containers that would keep a volume from being deleted, except running apps.
func (x *execution) evict(ctx context.Context, volume string) error {
	ids, err := x.engine.IdleUsersOf(ctx, x.order.Spec.Project, volume)
	for _, id := range ids {
		x.agent.followers.drain(ctx, id, drainTimeout)
		err = errors.Join(err, x.engine.Remove(ctx, id))
	}
	return err
}
