package contentstore

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// checkEvery is the interval of checks, and recheckEvery that while the result is likely to change.
	checkEvery   = 30 * time.Second
	recheckEvery = time.Second
	checkTimeout = 20 * time.Second
	probeTimeout = 10 * time.Second
	probePrefix  = "probes/"
)

// health is the result of a check.
type health struct {
	at     time.Time
	place  *place // nil if the store was not found
	marker marker
	// err says why this manager must not use the store.
	err error
	// full is set if the store can only be read and cleaned up.
	full     bool
	managers []ManagerStatus // the others
}

// Sharing says whether a manager sees the same store as this one.
type Sharing string

const (
	Shared    Sharing = "shared"
	NotShared Sharing = "not_shared"
	Unknown   Sharing = "unknown" // the manager is down or starting
)

// ManagerStatus is one manager's view of the store.
type ManagerStatus struct {
	ID, Name string
	Sharing  Sharing
	// Location is where the manager found the store; otherwise Problem says why it did not.
	Location string
	Problem  msg.Text
}

// Run checks the store until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	changed, stop := s.cfg.Node.Store().Watch(state.TopicContentStore)
	defer stop()
	nodes, stop := s.cfg.Node.Store().Watch(state.TopicNodes)
	defer stop()
	for delay := recheckEvery; ; {
		leader := s.cfg.Node.LeaderChanged()
		h := s.check(ctx)
		wait := checkEvery
		switch {
		case h.err == errUnchecked:
			wait = recheckEvery / 10
		case h.err != nil || slices.ContainsFunc(h.managers, func(m ManagerStatus) bool { return m.Sharing != Shared }):
			wait, delay = delay, min(delay+recheckEvery, checkEvery)
		default:
			delay = recheckEvery
		}
		select {
		case <-time.After(wait):
		case <-changed:
			delay = recheckEvery
		case <-leader:
			delay = recheckEvery
		case <-nodes:
			delay = recheckEvery
			select { // nodes can change in bursts
			case <-time.After(recheckEvery):
			case <-ctx.Done():
			}
		case <-ctx.Done():
			return nil
		}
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
		s.setHealth(&health{err: fault.New(fault.Unavailable, "The content store does not respond. Check its "+
			"server and the network.")})
	}
	return s.health.Load()
}

func (s *Service) setHealth(h *health) {
	h.at = time.Now()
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
	h := &health{}
	h.place, h.marker, h.err = s.locate(ctx, record)
	if h.err != nil && record.ID == "" {
		h.place, h.marker, h.err = s.create(ctx)
	}
	probe := ""
	if h.err == nil {
		probe = rand.Text()
		if err := h.place.Put(ctx, probePrefix+probe, strings.NewReader(probe), int64(len(probe))); err == nil {
			defer h.place.Delete(ctx, probePrefix+probe) // or else by garbage collection
		} else if probe, h.full = "", fault.CodeOf(h.place.explain(err)) == fault.NoRoom; !h.full {
			h.err = h.place.explain(err)
		}
	}
	if err := s.compare(ctx, h, probe); h.err == nil {
		h.err = err
	}
	if h.err == nil && s.cfg.Node.Leading() {
		h.err = s.follow(ctx, record, h)
	}
	return h
}

// create writes a marker to the configured place. Each manager does so until the site has content. The ID is the
// cluster's, so that managers which race in a shared place write the same marker.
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
			m.ID = m.Cluster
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

// follow updates the record if the store was found elsewhere, or is the successor of the one in a restored backup.
func (s *Service) follow(ctx context.Context, record state.ContentStore, h *health) error {
	if record.ID == "" || record.FrozenBy != "" || record.ID == h.marker.ID && record.Location == h.place.location {
		return nil
	}
	return s.update(ctx, record, func(c *state.ContentStoreSet) { c.ID, c.Location = h.marker.ID, h.place.location })
}

// compare asks the other managers to read the probe, and fails unless a majority shares the store. Two copies of a
// store can thus never both be written.
func (s *Service) compare(ctx context.Context, h *health, probe string) error {
	members, err := s.cfg.Node.Members()
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(m consensus.Member) bool { return m.ID == s.cfg.Node.ID() })
	h.managers = make([]ManagerStatus, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { h.managers[i] = s.ask(ctx, m.ID, probe, h.full) })
	}
	asking.Wait()
	sharing, all := 1, 1
	var apart []string
	for i, m := range h.managers {
		switch {
		case m.Sharing == Shared:
			sharing++
		case m.Sharing == NotShared:
			apart = append(apart, m.Name)
		case !members[i].Voter:
			continue
		}
		all++
	}
	switch {
	case 2*sharing > all:
		return nil
	case len(apart) > 0:
		return fault.New(fault.Unavailable, "The managers do not share a content store. Set KIOSC_STORE to the same "+
			"shared directory or S3 bucket on all of them.")
	}
	return fault.New(fault.Unavailable, "Too few managers are reachable to confirm that they share the content store.")
}

// ask has another manager look for the probe. A full store takes no probe, so the previous result stays in effect.
func (s *Service) ask(ctx context.Context, id, probe string, full bool) ManagerStatus {
	status := ManagerStatus{ID: id, Name: s.nameOf(id), Sharing: Unknown}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var response probeResponse
	if err := s.cfg.Call(ctx, id, methodProbe, probeRequest{probe}, &response); err != nil {
		return status
	}
	status.Location, status.Problem, status.Sharing = response.Location, msg.Text(response.Problem), NotShared
	if response.Found || full && response.Location != "" && !s.wasApart(id) {
		status.Sharing = Shared
	}
	return status
}

func (s *Service) wasApart(id string) bool {
	return slices.ContainsFunc(s.health.Load().managers, func(m ManagerStatus) bool {
		return m.ID == id && m.Sharing == NotShared
	})
}

func (s *Service) nameOf(id string) string {
	name := id
	s.cfg.Node.Store().View(func(tx *state.Tx) error {
		if n, ok, _ := tx.Node(id); ok {
			name = n.Name
		}
		return nil
	})
	return name
}

const methodProbe = "store-probe"

type probeRequest struct{ Probe string }

type probeResponse struct {
	Found    bool
	Location string
	Problem  []byte // a msg.Text, which JSON would render in English
}

// Serves reports whether Serve handles a method.
func Serves(method string) bool { return strings.HasPrefix(method, "store-") }

// Serve handles a call from another manager.
func (s *Service) Serve(ctx context.Context, method string, body []byte) ([]byte, error) {
	var request probeRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	record, err := s.record()
	if err != nil || !s.cfg.Node.CaughtUp() {
		return nil, errUnchecked
	}
	var response probeResponse
	p, _, err := s.locate(ctx, record)
	if err == nil {
		response.Location = p.name
	}
	if err == nil && request.Probe != "" {
		_, err = p.Stat(ctx, probePrefix+request.Probe)
		if response.Found = err == nil; errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		response.Problem = []byte(msg.OfError(err))
	}
	return json.Marshal(response)
}
