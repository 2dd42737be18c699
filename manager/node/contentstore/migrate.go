package contentstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

const (
	copiers = 4
	// settledAfter is the age from which an unchanged size and time show that an object has not been replaced.
	settledAfter = time.Minute
)

// Migrate starts a migration on a manager that has the store. An empty destination means KIOSC_STORE.
func (s *Service) Migrate(ctx context.Context, destination string) (client.StoreJob, error) {
	h := s.check(ctx)
	if _, err := s.record(); err != nil {
		return client.StoreJob{}, err
	}
	destination = cmp.Or(strings.TrimSpace(destination), s.cfg.Settings().Location)
	if !s3.Is(destination) && !filepath.IsAbs(destination) {
		return client.StoreJob{}, errDestination("Specify an absolute path or a URL such as s3://bucket/folder.")
	}
	lists, err := s.allJobs(ctx)
	if err != nil {
		return client.StoreJob{}, err
	}
	for _, job := range slices.Concat(lists...) {
		if job.Kind == kindMigrate && job.Finished == nil {
			if job.Destination != destination {
				return client.StoreJob{}, errBusy
			}
			return job, nil
		}
	}
	manager := s.cfg.Node.ID()
	if other, ok := h.elsewhere(); h.place == nil && ok {
		manager = other.ID
	}
	return s.start(ctx, manager, jobRequest{Kind: kindMigrate, Destination: destination})
}

// elsewhere returns another manager that has found the store.
func (h *health) elsewhere() (client.StoreManager, bool) {
	for _, m := range h.others {
		if m.Location != "" {
			return m, true
		}
	}
	return client.StoreManager{}, false
}

func errDestination(text msg.Text) error {
	return &fault.Error{Code: fault.Invalid, Message: text, Fields: fault.Fields{"destination": {text}}}
}

// migration copies the store while it is in use, freezes it, copies the changes, and records the new store. Until that
// last command, the old store stays current and the new one is marked incomplete.
type migration struct {
	*Service
	job    *job
	from   *guarded
	to     *place
	marker marker // of the destination

	mu       sync.Mutex
	verified map[string]blob.Info
}

// newMigration checks the destination without changing it.
func (s *Service) newMigration(ctx context.Context, from *place, j *job) (*migration, error) {
	to, err := s.open(j.request.Destination)
	if err != nil {
		return nil, err
	}
	switch {
	case to.name == from.name:
		return nil, errDestination(msg.New("The content store is already at %s.", to.name))
	case within(to.name, from.name) || within(from.name, to.name) ||
		to.location != "" && within(to.name, filepath.Dir(s.defaultDir())):
		return nil, errDestination("The destination must not overlap the current store or the data directory.")
	}
	if !s3.Is(to.location) {
		// A directory is created only inside an existing one. At the top level, it is a typo or a missing mount.
		parent := filepath.Dir(to.name)
		if parent == "/" {
			parent = to.name
		}
		if info, err := os.Stat(parent); err != nil || !info.IsDir() {
			return nil, errDestination(msg.New("The directory %s does not exist. Create or mount it.", parent))
		}
	}
	m := &migration{Service: s, job: j, from: &guarded{s, from}, to: to, verified: make(map[string]blob.Info)}
	source, err := from.marker(ctx)
	if err != nil {
		return nil, err
	}
	found, err := to.marker(ctx)
	if err = cmp.Or(err, s.checkOwner(to, found)); err != nil {
		return nil, err
	}
	switch {
	case found.ID == "" || found.ID == unused:
		return m, s.checkEmpty(ctx, to)
	case found.Incomplete && found.ID != source.ID || slices.Contains(source.Ancestors, found.ID) && !source.Reset:
		return m, nil
	}
	// It may be the store itself under another name, or have content that the current store lacks.
	return nil, errDestination(msg.New("%s already contains a content store. Choose an empty location.", to.name))
}

// within reports whether a location is inside another one.
func within(inner, outer string) bool {
	resolve := func(location string) string {
		if s3.Is(location) {
			return location
		}
		if path, err := filepath.EvalSymlinks(location); err == nil {
			return path
		}
		if parent, err := filepath.EvalSymlinks(filepath.Dir(location)); err == nil {
			return filepath.Join(parent, filepath.Base(location))
		}
		return location
	}
	return strings.HasPrefix(resolve(inner)+"/", strings.TrimSuffix(resolve(outer), "/")+"/")
}

func (m *migration) run(ctx context.Context) error {
	if err := m.prepare(ctx); err != nil {
		return err
	}
	if err := m.copyAll(ctx); err != nil {
		return err
	}
	record, err := m.from.confirm(ctx)
	if err != nil {
		return err
	} else if record.FrozenBy != "" {
		return errBusy
	}
	defer m.check(ctx) // uses the new store
	if err := m.update(ctx, record, func(c *state.ContentStoreSet) { c.FrozenBy = m.cfg.Node.ID() }); err != nil {
		return err
	}
	record.FrozenBy = m.cfg.Node.ID()
	if err := m.complete(ctx, record); err != nil {
		m.update(ctx, record, func(c *state.ContentStoreSet) { c.FrozenBy = "" }) // or else by reconcile
		return err
	}
	m.cfg.Logger.Info("the content store was migrated", "from", m.from.place.name, "to", m.to.name)
	m.marker.Incomplete = false
	return m.to.setMarker(ctx, m.marker)
}

// prepare marks the destination, and checks that the other managers can use it.
func (m *migration) prepare(ctx context.Context) error {
	if err := m.claim(ctx, m.from.place); err != nil {
		return err
	}
	source, err := m.from.place.marker(ctx)
	if err != nil {
		return err
	}
	if m.marker, err = m.newMarker(); err != nil {
		return err
	}
	m.marker.Ancestors, m.marker.Reset, m.marker.Incomplete = append(source.Ancestors, source.ID), source.Reset, true
	if err := m.to.setMarker(ctx, m.marker); err != nil {
		return err
	}
	members, err := m.others()
	if err != nil {
		return err
	}
	probe, err := m.to.writeProbe(ctx)
	if err != nil {
		return err
	}
	defer m.to.Delete(ctx, probe)
	h := health{others: m.ask(ctx, members, probeRequest{Key: probe, Destination: m.to.name})}
	if apart := h.with(client.StoreNotShared); len(apart) > 0 {
		return fault.New(fault.Conflict, msg.New("These managers cannot access %s: %s. Mount it there or give them "+
			"its credentials, then try again.", m.to.name, strings.Join(apart, ", ")))
	}
	return nil
}

// complete copies the last changes from the frozen store, and switches to the destination.
func (m *migration) complete(ctx context.Context, record state.ContentStore) error {
	members, err := m.others()
	if err != nil {
		return err
	}
	for _, member := range members {
		// Once a manager has applied the freeze, none of its writes succeeds. An unreachable one cannot commit a
		// reference to what it writes.
		m.cfg.Call(ctx, member.ID, methodSync, struct{}{}, &struct{}{})
	}
	if err := m.copyAll(ctx); err != nil {
		return err
	}
	if found, err := m.to.marker(ctx); err != nil || found.ID != m.marker.ID {
		return cmp.Or(err, m.to.errMissing())
	}
	return m.update(ctx, record, func(c *state.ContentStoreSet) {
		c.ID, c.Location, c.FrozenBy = m.marker.ID, m.to.location, ""
	})
}

// copyAll makes the destination's sections equal to the source's.
func (m *migration) copyAll(ctx context.Context) error {
	m.job.update(func(status *client.StoreJob) { status.Objects, status.Bytes = 0, 0 })
	for _, section := range m.sections {
		if err := sectionError(section, m.copySection(ctx, section.Prefix)); err != nil {
			return err
		}
	}
	return nil
}

func (m *migration) copySection(ctx context.Context, prefix string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var copying sync.WaitGroup
	slots, keys := make(chan struct{}, copiers), make(map[string]bool)
	err := m.from.List(ctx, prefix, func(object blob.Info) error {
		keys[object.Key] = true
		slots <- struct{}{}
		copying.Go(func() {
			defer func() { <-slots }()
			if err := m.copy(ctx, object); err != nil {
				cancel(err)
			}
		})
		return ctx.Err()
	})
	copying.Wait()
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	return m.to.List(ctx, prefix, func(object blob.Info) error {
		if keys[object.Key] {
			return nil
		}
		delete(m.verified, object.Key)
		return m.to.Delete(ctx, object.Key) // deleted in the source since it was copied
	})
}

// copy copies an object unless the destination has the same bytes.
func (m *migration) copy(ctx context.Context, object blob.Info) error {
	m.mu.Lock()
	known := m.verified[object.Key]
	m.mu.Unlock()
	settled := time.Since(object.Modified) > settledAfter
	if known.Size != object.Size || !known.Modified.Equal(object.Modified) {
		same, err := m.identical(ctx, object)
		if err == nil && !same {
			err = m.transfer(ctx, object.Key)
		}
		if err != nil {
			if _, statErr := m.from.Stat(ctx, object.Key); errors.Is(statErr, fs.ErrNotExist) {
				return nil // deleted in the meantime
			}
			return err
		}
	}
	if settled {
		m.mu.Lock()
		m.verified[object.Key] = object
		m.mu.Unlock()
	}
	m.job.update(func(status *client.StoreJob) {
		status.Objects++
		status.Bytes += object.Size
	})
	return nil
}

func (m *migration) identical(ctx context.Context, object blob.Info) (bool, error) {
	if copied, err := m.to.Stat(ctx, object.Key); err != nil || copied.Size != object.Size {
		return false, nil
	}
	want, err := checksum(ctx, m.from, object.Key)
	if err != nil {
		return false, err
	}
	got, err := checksum(ctx, m.to, object.Key)
	return err == nil && bytes.Equal(want, got), nil
}

// transfer copies an object and reads it back.
func (m *migration) transfer(ctx context.Context, key string) error {
	r, err := m.from.Get(ctx, key, 0, -1)
	if err != nil {
		return err
	}
	defer r.Close()
	want := sha256.New()
	if err := m.to.Put(ctx, key, io.TeeReader(r, want), -1); err != nil {
		return m.to.explain(err)
	}
	got, err := checksum(ctx, m.to, key)
	if err == nil && !bytes.Equal(want.Sum(nil), got) {
		return fault.New(fault.Unavailable, msg.New("The copy of %s differs from the original. Check the storage at "+
			"%s.", key, m.to.name))
	}
	m.job.update(func(status *client.StoreJob) { status.Copied++ })
	return m.to.explain(err)
}

func checksum(ctx context.Context, store blob.Store, key string) ([]byte, error) {
	r, err := store.Get(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	return sum.Sum(nil), err
}
