package contentstore

import (
	"cmp"
	"context"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Reset gives up a store that no manager finds, and continues with the configured place and whatever it contains.
func (s *Service) Reset(ctx context.Context) error {
	h := s.check(ctx)
	record, err := s.record()
	if err != nil {
		return err
	}
	if h.err == errUnchecked || h.err == errSilent {
		return h.err
	}
	if other, ok := h.elsewhere(); ok || h.place != nil {
		return fault.New(fault.Conflict, msg.New("The content store is not lost: the manager %s has it. To move it, "+
			"run \"kiosc store migrate\".", cmp.Or(other.Name, s.nameOf(s.cfg.Node.ID()))))
	}
	p, err := s.open(s.cfg.Settings().Location)
	if err != nil {
		return err
	}
	found, err := p.marker(ctx)
	if err = cmp.Or(err, s.checkOwner(p, found)); err != nil {
		return err
	}
	m, err := s.newMarker()
	if err != nil {
		return err
	}
	m.Ancestors, m.Reset = append(found.Ancestors, record.ID), true
	if found.ID != "" && found.ID != unused {
		m.Ancestors = append(m.Ancestors, found.ID)
	}
	if err := p.setMarker(ctx, m); err != nil {
		return err
	}
	return s.update(ctx, record, func(c *state.ContentStoreSet) {
		c.ID, c.Location, c.FrozenBy, c.Reset = m.ID, p.location, "", true
	})
}
