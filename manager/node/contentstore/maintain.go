package contentstore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/dir"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// The names of the periodic tasks.
const (
	CollectTask = "store-gc"
	VerifyTask  = "store-verify"
)

// restoreHold suspends garbage collection after a restore, because the store can be newer than the state.
const restoreHold = 7 * 24 * time.Hour

const summaryUnused = "the content store is not in use"

// inUse returns the store after a new check, or nil if the site has never had content.
func (s *Service) inUse(ctx context.Context) (*guarded, error) {
	h := s.check(ctx)
	if record, err := s.record(); err == errTooEarly || err == nil && record.ID == "" {
		return nil, nil
	}
	if h.err != nil {
		return nil, h.err
	}
	return &guarded{s, h.place}, nil
}

// Collect deletes content that is no longer needed. It is a periodic task.
func (s *Service) Collect(ctx context.Context) (msg.Text, error) {
	store, err := s.inUse(ctx)
	if store == nil {
		return summaryUnused, err
	}
	record, err := store.confirm(ctx)
	if err != nil {
		return "", err
	}
	if until := record.RestoredAt.Add(restoreHold); time.Now().Before(until) {
		return msg.New("suspended until %s after a restore", until.Format(time.DateOnly)), nil
	}
	keep, err := s.Retention()
	if err != nil {
		return "", err
	}
	before, err := s.usage(ctx, store)
	if err != nil {
		return "", err
	}
	for _, section := range s.sections {
		if section.Collect != nil { // one section's failure must not let the others fill the store
			err = cmp.Or(err, sectionError(section, section.Collect(ctx, store, keep)))
		}
	}
	if err = cmp.Or(err, store.place.explain(s.removeLeftovers(ctx, store.place, keep.Uploads))); err != nil {
		return "", err
	}
	after, err := s.usage(ctx, store)
	return msg.New("freed %s, %s in use", msg.Bytes(max(size(before)-size(after), 0)), msg.Bytes(size(after))), err
}

// removeLeftovers removes the probes and partial uploads of managers that crashed.
func (s *Service) removeLeftovers(ctx context.Context, p *place, before time.Time) error {
	err := p.List(ctx, probePrefix, func(probe blob.Info) error {
		if probe.Modified.Before(before) {
			return p.Delete(ctx, probe.Key)
		}
		return nil
	})
	switch store := p.Store.(type) {
	case dir.Store:
		err = cmp.Or(err, store.RemoveAbandoned(ctx, before))
	case s3.Objects:
		for _, section := range s.sections {
			if err := store.RemoveAbandoned(ctx, section.Prefix, before); err != nil { // needs an optional permission
				s.cfg.Logger.Warn("incomplete uploads could not be removed from the content store", "error", err)
			}
		}
	}
	return err
}

// sectionError names the section in an error that is not meant for users.
func sectionError(section Section, err error) error {
	if err == nil || errors.As(err, new(*fault.Error)) || errors.Is(err, context.Canceled) {
		return err
	}
	return fault.New(fault.Unavailable, msg.New("Processing %s in the content store failed: %s.", section.Prefix,
		err.Error()))
}
