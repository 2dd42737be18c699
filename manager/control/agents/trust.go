package agents

import (
	"slices"

	"kiosc/cluster/wire"
)

// trust is how an agent stands by the cluster's CAs. It is guarded by Hub.mu.
type trust struct {
	told [][]byte       // the last list that it was told
	says *wire.Trusting // nil for nothing yet
}

// TellCAs tells the agents with a session here which authorities to trust, in DER, the one first that issues
// certificates. Those that know it already are told nothing.
func (h *Hub) TellCAs(cas [][]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sessions {
		if s.hello.TakesCAs && !slices.EqualFunc(s.trust.told, cas, slices.Equal) {
			s.trust.told = cas
			s.send(&wire.CAs{Certificates: cas})
		}
	}
}

// NodeKeys are the keys that the agents with a session here have shown, as their KeySum by node id.
func (h *Hub) NodeKeys() map[string][]byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make(map[string][]byte, len(h.sessions))
	for id, s := range h.sessions {
		all[id] = s.key
	}
	return all
}

// Trusting is what the agents with a session here have last said of the authorities that they trust, by node id.
func (h *Hub) Trusting() map[string]wire.Trusting {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make(map[string]wire.Trusting)
	for id, s := range h.sessions {
		if s.trust.says != nil {
			all[id] = *s.trust.says
		}
	}
	return all
}

// WithoutCAs are the names of the agents with a session here whose kiosc can't go from one CA to another.
func (h *Hub) WithoutCAs() (names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sessions {
		if !s.hello.TakesCAs {
			names = append(names, s.hello.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *session) noteTrust(says *wire.Trusting) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.trust.says = says
}
