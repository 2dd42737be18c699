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

func (x *execution) hasBundles() bool {
	return len(x.order.Spec.Bundles) > 0 || x.order.Spec.Dependencies != nil
}

// create creates a Docker container with the order's bundles.
func (x *execution) create(ctx context.Context, m engine.Making) (dockerID string, err error) {
	if !x.hasBundles() {
		return x.engine.Create(ctx, m)
	}
	content, done, err := x.agent.bundles.Open(ctx, &x.order.Spec)
	if err != nil {
		return "", err
	}
	defer done()
	m.Content = content
	if dockerID, err = x.engine.Create(ctx, m); err != nil {
		return "", err
	}
	x.step("Copying the app's code into the Docker container", -1)
	hiding, err := x.engine.Fill(ctx, dockerID, content)
	if errors.Is(err, engine.ErrNoVolume) {
		return "", bundles.ErrMissing
	} else if err != nil {
		return "", err
	}
	for _, path := range hiding {
		x.line("task", "warning", fmt.Sprintf("The app's files at %s were skipped, because a volume or a data mount "+
			"is at that path.", path))
	}
	x.detail("Copied the app's files (%s).", human.Bytes(content.Size()))
	return dockerID, nil
}

// awaitBundles ends the order without a result, unless the leader has failed to send them. The leader repeats it.
func (x *execution) awaitBundles(ctx context.Context, state string, now wire.Observed) error {
	if failure := x.order.Spec.BundleFailure; failure != "" {
		return msg.Error(failure)
	}
	x.needsBundles = true
	x.expectRepeat()
	x.detail("Requesting the app's files from the leader.")
	return errors.Join(errors.New("the start is waiting for its bundles"), x.report(ctx, false, state, now))
}
