package agent

import (
	"context"
	"time"

	"kiosc/cluster/backoff"
)

const (
	sweepEvery = 10 * time.Minute
	// maxStagingAge is how long unused staging volumes and outdated helper images are kept.
	maxStagingAge = 24 * time.Hour
)

// sweepHelpers removes what crashes and upgrades have left of helper containers, and unused bundles, until ctx ends.
func (a *Agent) sweepHelpers(ctx context.Context) {
	for {
		wait := sweepEvery
		if err := a.engine.SweepHelpers(ctx, maxStagingAge, a.bundles.Sweep(ctx)...); err != nil {
			a.logger.Debug("cannot clean up after helper containers", "error", err)
			wait = retries.Max
		}
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}
