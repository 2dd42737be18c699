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
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/operation"
)

const (
	copiers = 4
	// settledAfter is the age from which an unchanged size and time show that an object has not been replaced.
	settledAfter = time.Minute
)

// credentialsInURL matches user information, and query parameters that look like credentials.
var credentialsInURL = regexp.MustCompile(
	`(?i)^s3://([^/]*|[^/]*:.*)@|[?&][^=/]*(key|secret|token|signature|credential|password)[^=/]*=`)

// Migrate starts a migration. An empty destination means KIOSC_STORE. The event is stored with the request.
func (s *Service) Migrate(ctx context.Context, a auth.Actor, destination string,
	e state.Event) (client.StoreJob, error) {
	h := s.check(ctx)
	if _, err := s.record(); err != nil {
		return client.StoreJob{}, err
	}
	destination = cmp.Or(strings.TrimSpace(destination), s.cfg.Settings().Location)
	switch {
	case !s3.Is(destination) && !filepath.IsAbs(destination):
		return client.StoreJob{}, errDestination("Specify an absolute path or a URL such as s3://bucket/folder.")
	case s3.Is(destination) && credentialsInURL.MatchString(destination): // it is stored and shown
		return client.StoreJob{}, errDestination("The destination must not contain credentials. Set " +
			"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY on the managers instead.")
	}
	active, err := s.operations(ctx, false)
	if err != nil {
		return client.StoreJob{}, err
	}
	for _, other := range append(active, s.legacyOperations(ctx)...) {
		if other.Kind == kindMigrate && other.Finished == nil {
			if other.Destination != destination {
				return client.StoreJob{}, errBusy
			}
			return other, nil
		}
	}
	in := request{Kind: kindMigrate, Destination: destination}
	manager, pin := s.managerFor(ctx, h, in)
	return s.start(ctx, manager, pin, in, origin{a, &e})
}

// managerFor chooses the leader for a migration, or pins it to a manager if a leader may lack either location.
func (s *Service) managerFor(ctx context.Context, h *health, in request) (manager string, pin bool) {
	if other, ok := h.elsewhere(); h.place == nil && ok {
		return other.ID, true
	}
	shared := h.err == nil && h.place.location != "" && len(h.with(client.StoreNotShared)) == 0
	leader := s.cfg.Node.Leader()
	if shared && leader != "" && s.cfg.Operations.Recorded() && s.validateAt(ctx, leader, in) == nil {
		return leader, false
	}
	return s.cfg.Node.ID(), true
}

// migrating reports whether the cluster may have an active migration.
func (s *Service) migrating(ctx context.Context) bool {
	active, err := s.operations(ctx, false)
	return err != nil || slices.ContainsFunc(active, func(o client.StoreJob) bool { return o.Kind == kindMigrate })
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
	tally  *tally
	from   *guarded
	to     *place
	marker marker // of the destination

	mu       sync.Mutex
	verified map[string]blob.Info
}

// newMigration checks the destination without changing it.
func (s *Service) newMigration(ctx context.Context, h *health, destination string) (*migration, error) {
	from := h.place
	if from == nil {
		return nil, h.err
	}
	to, err := s.open(destination)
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
	m := &migration{Service: s, from: &guarded{s, from}, to: to, verified: make(map[string]blob.Info)}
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

func (s *Service) runMigration(ctx context.Context, run *attempt, t *tally) error {
	record, err := s.record()
	if err == nil && record.FrozenBy != "" && s.cfg.Operations.Recorded() { // by an earlier attempt
		err = s.update(ctx, record, unfreeze)
	}
	if err != nil && fault.CodeOf(err) != fault.Conflict {
		return err
	}
	m, err := s.newMigration(ctx, s.check(ctx), run.Input.Destination)
	if err != nil {
		return err
	}
	m.tally = t
	return m.run(ctx, run)
}

func (m *migration) run(ctx context.Context, run *attempt) error {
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
	err = m.update(ctx, record, func(c *state.ContentStoreSet) { c.FrozenBy = m.cfg.Node.ID() })
	if record.FrozenBy = m.cfg.Node.ID(); err == nil {
		err = m.complete(ctx, run, record)
	}
	if err != nil && context.Cause(ctx) == context.Canceled { // the manager stops or no longer leads
		return err
	}
	// If either step fails, reconcile repeats it.
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if err != nil {
		m.update(cleanup, record, unfreeze)
		return err
	}
	m.cfg.Logger.Info("the content store was migrated", "from", m.from.place.name, "to", m.to.name)
	m.marker.Incomplete = false
	return m.to.setMarker(cleanup, m.marker)
}

// checkMarker fails if the destination is unmounted, or if another attempt has taken it over. That one may already have
// made it the current store.
func (m *migration) checkMarker(ctx context.Context) error {
	switch found, err := m.to.marker(ctx); {
	case err != nil:
		return err
	case found.ID == "":
		return m.to.errMissing()
	case found.ID != m.marker.ID:
		return errBusy
	}
	return nil
}

// prepare marks the destination, and checks that the other managers can use it.
func (m *migration) prepare(ctx context.Context) error {
	if err := m.claim(ctx, m.from.place); err != nil {
		return err
	}
	if err := m.cfg.Node.Sync(ctx); err != nil { // another leader may have completed the migration
		return err
	}
	if _, err := m.from.confirm(ctx); err != nil {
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
func (m *migration) complete(ctx context.Context, run *attempt, record state.ContentStore) error {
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
	if err := m.checkMarker(ctx); err != nil {
		return err
	}
	effect := changeOf(record, func(c *state.ContentStoreSet) {
		c.ID, c.Location, c.FrozenBy = m.marker.ID, m.to.location, ""
	})
	_, err = run.Finish(operation.Outcome[result]{Result: m.tally.get(), Effect: effect})
	return err
}

// copyAll makes the destination's sections equal to the source's.
func (m *migration) copyAll(ctx context.Context) error {
	m.tally.update(func(r *result) { r.Objects, r.Bytes = 0, 0 })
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
		if err := m.checkMarker(ctx); err != nil {
			return err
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
	m.tally.update(func(r *result) {
		r.Objects++
		r.Bytes += object.Size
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
	if err := m.checkMarker(ctx); err != nil {
		return err
	}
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
	m.tally.update(func(r *result) { r.Copied++ })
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
