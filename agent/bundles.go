package agent

import (
	"context"
	"errors"
	"fmt"

	"kiosc/agent/bundles"
	"kiosc/agent/engine"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

func (j *job) hasBundles() bool {
	return len(j.order.Spec.Bundles) > 0 || j.order.Spec.Dependencies != nil
}

// create creates a Docker container with the order's bundles.
func (j *job) create(ctx context.Context, m engine.Making) (dockerID string, err error) {
	if !j.hasBundles() {
		return j.engine.Create(ctx, m)
	}
	content, done, err := j.agent.bundles.Open(ctx, &j.order.Spec)
	if err != nil {
		return "", err
	}
	defer done()
	m.Content = content
	if dockerID, err = j.engine.Create(ctx, m); err != nil {
		return "", err
	}
	j.step("Copying the app's files into the container", -1)
	hiding, err := j.engine.Fill(ctx, dockerID, content)
	if errors.Is(err, engine.ErrNoVolume) {
		return "", bundles.ErrMissing
	} else if err != nil {
		return "", err
	}
	for _, path := range hiding {
		j.line("task", "warning", fmt.Sprintf("The app's files at %s were skipped, because a volume or a data mount "+
			"is at that path.", path))
	}
	j.detail("Copied the app's files (%s).", human.Bytes(content.Size()))
	return dockerID, nil
}

// awaitBundles ends the job without a result, unless the leader has failed to send them. The leader repeats the order.
func (j *job) awaitBundles(ctx context.Context, state string, now wire.Observed) error {
	if failure := j.order.Spec.BundleFailure; failure != "" {
		return msg.Error(failure)
	}
	j.needsBundles = true
	j.expectRepeat()
	j.detail("Requesting the app's files from the leader.")
	return errors.Join(errors.New("the start is waiting for its bundles"), j.report(ctx, false, state, now))
}
