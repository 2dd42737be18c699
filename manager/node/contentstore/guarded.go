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

// guarded is the store as sections see it. It reads the marker before each change and before it reports that something
// does not exist, because a file system can be unmounted between two checks.
type guarded struct {
	service *Service
	place   *place
	id      string
}

func (g *guarded) present(ctx context.Context) error {
	m, err := g.place.marker(ctx)
	if err == nil && m.ID != g.id {
		return g.place.errMissing()
	}
	return err
}

// current fails if the store has been replaced, or if it is frozen and the caller writes.
func (g *guarded) current(writes bool) (state.ContentStore, error) {
	record, err := g.service.record()
	switch {
	case err != nil:
	case record.ID != "" && record.ID != g.id:
		err = errReplaced
	case writes && record.FrozenBy != "":
		err = errFrozen
	}
	return record, err
}

// beginWrite also records the store before its first content. Until then, KIOSC_STORE can change freely.
func (g *guarded) beginWrite(ctx context.Context) error {
	record, err := g.current(true)
	if err == nil {
		err = g.present(ctx)
	}
	if err != nil || record.ID != "" {
		return err
	}
	err = g.service.update(ctx, record, func(c *state.ContentStoreSet) { c.ID, c.Location = g.id, g.place.location })
	if fault.CodeOf(err) == fault.Conflict {
		_, err = g.current(true)
	}
	return err
}

// confirm fails unless the absence of an object can be trusted.
func (g *guarded) confirm(ctx context.Context) error {
	if _, err := g.current(false); err != nil {
		return err
	}
	return g.present(ctx)
}

func (g *guarded) readError(ctx context.Context, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		if err := g.confirm(ctx); err != nil {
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
	if err := g.beginWrite(ctx); err != nil {
		return err
	}
	if err := g.place.Put(ctx, key, r, size); isFull(err) {
		return g.place.explain(err)
	} else if err != nil {
		return err // possibly the caller's own, from r
	}
	_, err := g.current(true) // a migration may have missed the object
	return err
}

func (g *guarded) Delete(ctx context.Context, key string) error {
	if err := g.beginWrite(ctx); err != nil {
		return err
	}
	if err := g.place.Delete(ctx, key); err != nil {
		return g.readError(ctx, err)
	}
	_, err := g.current(true)
	return err
}

func (g *guarded) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := g.place.Get(ctx, key, offset, length)
	return r, g.readError(ctx, err)
}

func (g *guarded) Stat(ctx context.Context, key string) (blob.Info, error) {
	info, err := g.place.Stat(ctx, key)
	return info, g.readError(ctx, err)
}

func (g *guarded) List(ctx context.Context, prefix string, f func(blob.Info) error) error {
	if err := g.confirm(ctx); err != nil {
		return err
	}
	if err := g.place.List(ctx, prefix, f); err != nil {
		return err
	}
	return g.confirm(ctx)
}
