package supply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

const (
	pruneBundlesEvery   = 10 * time.Minute
	pruneBundlesTimeout = 2 * time.Minute
)

// pruneBundles removes deleted bundles, and the package caches of deleted projects, from the hosts until ctx ends.
func (s *Supplier) pruneBundles(ctx context.Context) {
	for backoff.Sleep(ctx, pruneBundlesEvery) == nil {
		for _, n := range s.agents() {
			if host := s.cfg.Host(n.ID); !host.Ready || !host.SupportsBundles || s.cfg.Bundles == nil {
				continue
			}
			if err := s.pruneBundlesOn(ctx, n.ID); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Warn("cannot prune the bundles on a Docker host", "node", n.ID, "error", err)
			}
		}
	}
}

func (s *Supplier) pruneBundlesOn(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, pruneBundlesTimeout)
	defer cancel()
	var cached []transfer.CachedBundle
	if err := s.cfg.Runner.Run(ctx, node, transfer.Call{Job: transfer.PruneBundles{}, Result: &cached}); err != nil {
		return fmt.Errorf("listing the cached bundles: %w", err)
	}
	stored, projects := make(map[transfer.CachedBundle]bool), map[string]bool{"": true} // "" would select all
	err := s.cfg.Store.View(func(tx *state.Tx) (err error) {
		for _, one := range cached {
			if one.Packages {
				p, exists, unreadable := tx.Project(one.Project)
				stored[one], err = exists && !p.Deleting, errors.Join(err, unreadable)
			}
			if projects[one.Project] {
				continue
			}
			projects[one.Project] = true
			err = errors.Join(err, tx.EachBundle(one.Project, func(b state.Bundle) bool {
				stored[transfer.CachedBundle{Project: b.Project, Digest: b.ContentID()}] = true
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
	return s.cfg.Runner.Run(ctx, node, transfer.Call{Job: transfer.PruneBundles{Remove: deleted}})
}
