package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

const (
	pruneBundlesEvery   = 10 * time.Minute
	pruneBundlesTimeout = 2 * time.Minute
)

// pruneBundles removes deleted bundles from the hosts' caches, until ctx ends.
func (l *leadership) pruneBundles(ctx context.Context) {
	tick := time.NewTicker(pruneBundlesEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for _, s := range l.all() {
			if host := s.status(); !host.ready || !host.supportsBundles || l.d.cfg.Bundles == nil {
				continue
			}
			if err := l.d.pruneBundlesOn(ctx, s.node); err != nil && ctx.Err() == nil {
				l.d.logger.Warn("cannot prune the bundles on a Docker host", "node", s.node, "error", err)
			}
		}
	}
}

func (d *Dispatcher) pruneBundlesOn(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, pruneBundlesTimeout)
	defer cancel()
	var cached []transfer.CachedBundle
	if err := d.cfg.Transfers.Run(ctx, node, transfer.Call{Job: transfer.PruneBundles{}, Result: &cached}); err != nil {
		return err
	}
	stored, projects := make(map[transfer.CachedBundle]bool), map[string]bool{"": true} // "" would select all
	err := d.store.View(func(tx *state.Tx) (err error) {
		for _, one := range cached {
			if projects[one.Project] {
				continue
			}
			projects[one.Project] = true
			err = errors.Join(err, tx.EachBundle(one.Project, func(b state.Bundle) bool {
				stored[transfer.CachedBundle{Project: b.Project, Digest: cacheID(&b)}] = true
				for _, part := range b.Parts {
					stored[transfer.CachedBundle{Project: b.Project, Digest: part.Digest}] = true
				}
				return true
			}))
		}
		return err
	})
	deleted := slices.DeleteFunc(cached, func(one transfer.CachedBundle) bool { return stored[one] })
	if err != nil || len(deleted) == 0 {
		return err
	}
	return d.cfg.Transfers.Run(ctx, node, transfer.Call{Job: transfer.PruneBundles{Remove: deleted}})
}
