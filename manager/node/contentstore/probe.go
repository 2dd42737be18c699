package contentstore

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

const (
	probeTimeout = 10 * time.Second
	probePrefix  = "probes/"
	// maxProbes limits the probes of other managers that a hung file system can block.
	maxProbes = 16
)

var (
	errNotShared = fault.New(fault.Unavailable, "The managers do not share a content store. Set KIOSC_STORE to the "+
		"same shared directory or S3 bucket on all of them. If the store has content, move it with \"kiosc store "+
		"migrate\".")
	errUnconfirmed = fault.New(fault.Unavailable, "Too few managers are reachable to confirm that they share the "+
		"content store.")
)

// probeRequest asks a manager to look for an object that has just been written, which a copy of the store cannot have.
type probeRequest struct {
	Key string // empty if none could be written
	// Destination is set to look at the destination of a migration instead of the store.
	Destination string
}

type probeResponse struct {
	Found             bool
	Location, Problem string
}

// writeProbe returns the key of a new probe. The caller deletes it, or else garbage collection does.
func (p *place) writeProbe(ctx context.Context) (string, error) {
	key := probePrefix + rand.Text()
	if err := p.Put(ctx, key, strings.NewReader(key), int64(len(key))); err != nil {
		return "", p.explain(err)
	}
	return key, nil
}

// compare probes the store, and fails unless a majority of the managers share it. Two copies of a store can thus never
// both be written.
func (s *Service) compare(ctx context.Context, h *health) (err error) {
	var request probeRequest
	if h.err == nil {
		if request.Key, err = h.place.writeProbe(ctx); err == nil {
			defer h.place.Delete(ctx, request.Key)
		} else if h.full = fault.CodeOf(err) == fault.NoRoom; !h.full {
			h.err = err
		}
	}
	members, err := s.others()
	if err != nil {
		return err
	}
	h.others = s.ask(ctx, members, request)
	wasApart := s.health.Load().with(client.StoreNotShared)
	sharing, all := 1, 1
	for i := range h.others {
		m := &h.others[i]
		if h.full && m.Location != "" && !slices.Contains(wasApart, m.Name) {
			m.Sharing = client.StoreShared // a full store takes no probe, but must stay usable for cleanup
		}
		if m.Sharing == client.StoreShared {
			sharing++
		}
		if m.Sharing != client.StoreUnknown || members[i].Voter {
			all++
		}
	}
	switch {
	case 2*sharing > all:
		return nil
	case len(h.with(client.StoreNotShared)) > 0:
		return errNotShared
	}
	return errUnconfirmed
}

// others returns the other managers.
func (s *Service) others() ([]consensus.Member, error) {
	members, err := s.cfg.Node.Members()
	self := func(m consensus.Member) bool { return m.ID == s.cfg.Node.ID() }
	return slices.DeleteFunc(slices.Clone(members), self), err
}

func (s *Service) ask(ctx context.Context, members []consensus.Member, request probeRequest) []client.StoreManager {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	list := make([]client.StoreManager, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			var response probeResponse
			sharing := client.StoreNotShared
			if s.cfg.Call(ctx, member.ID, methodProbe, request, &response) != nil {
				sharing = client.StoreUnknown
			} else if response.Found {
				sharing = client.StoreShared
			}
			list[i] = client.StoreManager{
				ID:       member.ID,
				Name:     s.nameOf(member.ID),
				Sharing:  sharing,
				Location: response.Location,
				Problem:  response.Problem,
			}
		})
	}
	asking.Wait()
	return list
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

func (s *Service) serveProbe(ctx context.Context, request probeRequest) (response probeResponse, err error) {
	defer s.probes.Add(-1)
	if s.probes.Add(1) > maxProbes {
		return probeResponse{Problem: errSilent.Error()}, nil
	}
	record, err := s.record()
	if err != nil || !s.cfg.Node.CaughtUp() {
		return response, errUnchecked
	}
	var p *place
	if request.Destination != "" {
		p, err = s.open(request.Destination)
	} else {
		p, _, err = s.locate(ctx, record)
	}
	if err == nil && request.Key != "" {
		_, err = p.Stat(ctx, request.Key)
		if response.Found = err == nil; errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return probeResponse{Problem: err.Error()}, nil
	}
	response.Location = p.name
	return response, nil
}
