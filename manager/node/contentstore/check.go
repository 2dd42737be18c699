package contentstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

const (
	// checkEvery is the interval of checks, and recheckEvery the first one while the result is likely to change.
	checkEvery   = 30 * time.Second
	recheckEvery = time.Second
	checkTimeout = 20 * time.Second
	// stopPatience is how long Run waits for a canceled check.
	stopPatience = 3 * time.Second
)

var errSilent = fault.New(fault.Unavailable, "The content store does not respond. Check its server and the network.")

// health is the result of a check.
type health struct {
	place *place // nil if the store was not found
	// err says why this manager must not use the store.
	err error
	// full is set if the store can only be read and cleaned up.
	full bool
	// frozen is set while a migration keeps the store read-only.
	frozen bool
	// free and total are known for directories.
	free, total uint64
	others      []client.StoreManager
}

// with returns the names of the other managers that have the given client.StoreManager.Sharing.
func (h *health) with(sharing string) (names []string) {
	for _, m := range h.others {
		if m.Sharing == sharing {
			names = append(names, m.Name)
		}
	}
	return names
}

// Run checks the store until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	defer s.awaitCheck()
	changed, stop := s.cfg.Node.Store().Watch(state.TopicContentStore, state.TopicManagerSecrets)
	defer stop()
	nodes, stop := s.cfg.Node.Store().Watch(state.TopicNodes)
	defer stop()
	for delay := recheckEvery; ; {
		leader := s.cfg.Node.LeaderChanged()
		h := s.check(ctx)
		wait := checkEvery
		if h.err == errUnchecked {
			wait = recheckEvery / 10
		} else if h.err == errTooEarly { // no topic announces the end of an upgrade, and this check is cheap
			wait, delay = recheckEvery, 0
		} else if h.err != nil || h.frozen || len(h.with(client.StoreShared)) < len(h.others) {
			wait = min(delay, checkEvery)
		}
		select {
		case <-time.After(wait):
			if delay += recheckEvery; wait == checkEvery && h.err == nil || h.err == errUnchecked {
				delay = recheckEvery
			}
			continue
		case <-changed:
		case <-leader:
		case <-nodes:
			select { // nodes can change in bursts
			case <-time.After(recheckEvery):
			case <-ctx.Done():
			}
		case <-ctx.Done():
			return nil
		}
		delay = recheckEvery
	}
}

// check updates the health and returns it. A hung network file system blocks in the kernel, where no context reaches,
// so the work runs in a goroutine that is abandoned after the timeout. There is at most one such goroutine.
func (s *Service) check(caller context.Context) *health {
	ctx, cancel := context.WithTimeout(caller, checkTimeout)
	defer cancel()
	select {
	case s.checking <- struct{}{}:
		done := make(chan struct{})
		go func() {
			defer func() { <-s.checking }()
			if h := s.examine(ctx); ctx.Err() == nil {
				s.setHealth(h)
				close(done)
			}
		}()
		select {
		case <-done:
			return s.health.Load()
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	if caller.Err() == nil {
		s.setHealth(&health{err: errSilent})
	}
	return s.health.Load()
}

// awaitCheck keeps a canceled check from writing its probe after Run has returned, unless the store hangs.
func (s *Service) awaitCheck() {
	select {
	case s.checking <- struct{}{}:
		<-s.checking
	case <-time.After(stopPatience):
	}
}

func (s *Service) setHealth(h *health) {
	switch old := s.health.Swap(h); {
	case h.err == errUnchecked || h.err == errTooEarly || fmt.Sprint(old.err) == fmt.Sprint(h.err):
	case h.err != nil:
		s.cfg.Logger.Warn("the content store is unavailable", "reason", h.err)
	default:
		s.cfg.Logger.Info("the content store is available", "location", h.place.name)
	}
}

func (s *Service) examine(ctx context.Context) *health {
	if !s.cfg.Node.CaughtUp() {
		return &health{err: errUnchecked}
	}
	record, err := s.record()
	if err == nil && s.cfg.Node.Leading() {
		err = CreateSecret(ctx, s.cfg.Node, s.cfg.Keys)
	}
	if err != nil {
		return &health{err: err}
	}
	h := &health{frozen: record.FrozenBy != ""}
	var m marker
	h.place, m, h.err = s.locate(ctx, record)
	if h.err != nil && record.ID == "" {
		h.place, m, h.err = s.create(ctx)
	}
	if h.err == nil && !s3.Is(h.place.location) {
		h.free, h.total, _ = s.budget.Available(h.place.name) // the probe reports errors
	}
	if err := s.compare(ctx, h); h.err == nil {
		h.err = err
	}
	if _, ok := h.elsewhere(); ok && h.place == nil && record.ID != "" && record.Location == "" {
		h.err = errNotShared // the store is in another manager's data directory
	}
	if s.cfg.Node.Leader() != "" {
		ctx, cancel := context.WithTimeout(ctx, recordTimeout)
		defer cancel()
		if err := s.reconcile(ctx, record, m, h); err != nil && fault.CodeOf(err) != fault.Conflict {
			s.cfg.Logger.Warn("the record of the content store could not be updated", "error", err)
		}
	}
	return h
}

// create writes the unused marker to the configured place. Each manager does so until the site has content.
func (s *Service) create(ctx context.Context) (*place, marker, error) {
	p, err := s.open(s.cfg.Settings().Location)
	if err != nil {
		return nil, marker{}, err
	}
	m, err := p.marker(ctx)
	if err == nil && m.ID == "" {
		if err = s.checkEmpty(ctx, p); err == nil {
			m, err = s.newMarker()
		}
		if err == nil {
			m.ID = unused
			err = p.setMarker(ctx, m)
		}
	}
	if err == nil {
		err = s.match(p, m, state.ContentStore{})
	}
	if err != nil {
		return nil, marker{}, err
	}
	return p, m, nil
}

// reconcile completes what a crash, a restore or a changed setting has left undone.
func (s *Service) reconcile(ctx context.Context, record state.ContentStore, m marker, h *health) error {
	if err := s.recordMissedBackup(ctx); err != nil {
		return err
	}
	leading := s.cfg.Node.Leading()
	own := record.FrozenBy == s.cfg.Node.ID()
	abandoned := own && !s.migrating(ctx) ||
		leading && !own && !slices.ContainsFunc(h.others, func(m client.StoreManager) bool {
			return m.ID == record.FrozenBy && m.Sharing != client.StoreUnknown
		})
	switch {
	case record.FrozenBy != "" && abandoned:
		return s.update(ctx, record, unfreeze)
	case record.FrozenBy != "" || !leading || h.err != nil || m.ID == unused:
		return nil
	case m.Incomplete:
		m.Incomplete = false
		return h.place.setMarker(ctx, m)
	case record.ID != m.ID || record.Location != h.place.location:
		return s.update(ctx, record, func(c *state.ContentStoreSet) { c.ID, c.Location = m.ID, h.place.location })
	}
	return nil
}
