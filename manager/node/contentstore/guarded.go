package contentstore

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

var (
	errReplaced = fault.New(fault.Unavailable, "The content store has just been moved. Try again.")
	errFrozen   = fault.New(fault.Unavailable, "The content store is read-only while a migration completes. Try "+
		"again in a few minutes.")
)

// guarded is the store as sections see it. It reads the marker around each change and before it reports that something
// does not exist, because a file system can be unmounted between two checks.
type guarded struct {
	service *Service
	place   *place
}

// confirm fails unless the place holds the current store, and returns the store's record.
func (g *guarded) confirm(ctx context.Context) (state.ContentStore, error) {
	record, err := g.service.record()
	if err != nil {
		return record, err
	}
	m, err := g.place.marker(ctx)
	if err == nil {
		err = g.service.match(g.place, m, record)
	}
	if err == nil && record.ID != "" && m.ID != record.ID {
		err = errReplaced
	}
	return record, err
}

// writable fails unless the store may be changed. It records the store before its first content; until then,
// KIOSC_STORE can change freely.
func (g *guarded) writable(ctx context.Context) error {
	record, err := g.confirm(ctx)
	switch {
	case err != nil:
		return err
	case record.FrozenBy != "":
		return errFrozen
	case record.ID == "":
		return g.service.claim(ctx, g.place)
	}
	return nil
}

// claim makes a place the site's store. It gets a unique ID, because other places may have the unused marker too.
func (s *Service) claim(ctx context.Context, p *place) error {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	record, err := s.record()
	if err != nil || record.ID != "" {
		return err
	}
	m, err := p.marker(ctx)
	if err == nil && m.ID == unused {
		if m, err = s.newMarker(); err == nil {
			err = p.setMarker(ctx, m)
		}
	}
	if err != nil {
		return err
	}
	err = s.update(ctx, record, func(c *state.ContentStoreSet) { c.ID, c.Location = m.ID, p.location })
	if fault.CodeOf(err) != fault.Conflict {
		return err
	}
	if record, err = s.record(); err != nil || record.ID == m.ID {
		return err
	}
	m.ID = record.ID // another manager was first, and this one may have overwritten its marker
	return p.setMarker(ctx, m)
}

// explain returns an error that matches fs.ErrNotExist only if the store is there.
func (g *guarded) explain(ctx context.Context, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := g.confirm(ctx); err != nil {
			return err
		}
		return err
	}
	if errors.Is(err, fs.ErrInvalid) {
		return err
	}
	return g.place.explain(err)
}

func (g *guarded) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	if err := g.writable(ctx); err != nil {
		return err
	}
	if err := g.place.Put(ctx, key, r, size); isFull(err) {
		return g.place.explain(err)
	} else if err != nil {
		return err // possibly the caller's own, from r
	}
	return g.writable(ctx) // a migration may have missed the object
}

func (g *guarded) Delete(ctx context.Context, key string) error {
	if err := g.writable(ctx); err != nil {
		return err
	}
	if err := g.place.Delete(ctx, key); err != nil {
		return g.explain(ctx, err)
	}
	return g.writable(ctx)
}

func (g *guarded) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := g.place.Get(ctx, key, offset, length)
	return r, g.explain(ctx, err)
}

func (g *guarded) Stat(ctx context.Context, key string) (blob.Info, error) {
	info, err := g.place.Stat(ctx, key)
	return info, g.explain(ctx, err)
}

func (g *guarded) List(ctx context.Context, prefix string, f func(blob.Info) error) error {
	if _, err := g.confirm(ctx); err != nil {
		return err
	}
	if err := g.place.List(ctx, prefix, f); err != nil {
		return err
	}
	_, err := g.confirm(ctx)
	return err
}
