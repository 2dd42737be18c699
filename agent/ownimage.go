package agent

import (
	"context"
	"fmt"

	"kiosc/agent/helper"
	"kiosc/cluster/spec"
)

// ownImages describes the images of spec.BuiltOnEachHost.
var ownImages = map[string]struct {
	command      string
	instructions []string
}{
	spec.DemoImage:   {"demo", nil},
	spec.StaticImage: {"static", []string{"USER 65534:65534", "WORKDIR /srv/app"}},
}

// buildOwnImage builds an image of the agent's binary, if that is the one wanted and it is missing or outdated.
func (a *Agent) buildOwnImage(ctx context.Context, image string) error {
	own, ok := ownImages[image]
	if !ok || a.cfg.Binary == "" {
		return nil
	}
	err := a.engine.BuildFromBinary(ctx, image, a.cfg.Binary, []string{helper.Binary, own.command}, own.instructions)
	if err != nil {
		return fmt.Errorf("building the image %s: %w", image, err)
	}
	return nil
}
