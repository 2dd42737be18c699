package dispatch

import (
	"errors"
	"fmt"
	"maps"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/supply"
)

// sentOrder is what tells one order for a container from another.
type sentOrder struct {
	generation, placement uint64
	action                state.Action
	round                 supply.Round
}

func (o sentOrder) starts() bool { return o.action == state.Start || o.action == state.Restart }

// errSpec says that no order can be made of the container as it is, now or later.
var errSpec = msg.Error("the app's settings are not valid")

// sendOrder sends the container's current order unless this stream has carried it before.
func (s *orderStream) sendOrder(c *state.Instance, name string) error {
	next := sentOrder{generation: c.Status.Generation, placement: c.Placement, action: c.Status.Action}
	var supplied supply.Addition
	if next.starts() {
		var ready bool
		if supplied, ready = s.lead.supply.Has(c, s.node); !ready {
			return nil
		}
		next.round = supplied.Round
	}
	s.mu.Lock()
	due := s.host.ready && s.sent[c.ID] != next
	starting := 0
	for id, other := range s.sent {
		if other.starts() && id != c.ID {
			starting++
		}
	}
	s.mu.Unlock()
	if !due {
		return nil
	}
	if most := s.d.settings.get().MaxStarts; next.starts() && most > 0 && starting >= most {
		s.d.setProgress(c, msg.New("Waiting for %d other starts on the Docker host %s.", starting, name), -1)
		return nil
	}
	spec, err := s.d.spec(c)
	if errors.Is(err, errVolumeKept) {
		s.d.setProgress(c, "The final snapshot of an earlier volume with the same name has failed. Wait for the next "+
			"attempt, or discard its files on the volume's page.", -1)
		return nil
	}
	if errors.Is(err, errVolumeBusy) {
		s.d.setProgress(c, "Waiting for an earlier volume with the same name to be deleted.", -1)
		return nil
	}
	if err != nil {
		return err
	}
	supplied.AddTo(&spec)
	s.d.setProgress(c, msg.New("Waiting for the Docker host %s.", name), -1)
	if err := s.writeOrder(c, s.order(c, c.Status.Action, spec)); err != nil {
		return fmt.Errorf("sending an order: %w", err)
	}
	s.d.counts.orders.WithLabelValues(string(c.Status.Action)).Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent[c.ID] = next
	return nil
}

func (s *orderStream) order(c *state.Instance, action state.Action, spec wire.Spec) *wire.Order {
	return &wire.Order{
		Term:       s.lead.term,
		Container:  c.ID,
		Generation: c.Status.Generation,
		Placement:  c.Placement,
		Action:     string(action),
		Spec:       spec,
		Reported:   c.ReportSeq,
	}
}

// withdraw has the host give up what it has of a container that was placed elsewhere, also an order that waits for
// Docker. Where it can't be told, its next inventory shows what it has.
func (s *orderStream) withdraw(c *state.Instance) {
	if !s.isReady() {
		return
	}
	if err := s.write(s.order(c, state.Move, wire.Spec{})); err != nil {
		s.d.logger.Debug("cannot cancel an order", "container", c.ID, "node", s.node, "error", err)
	}
}

// ordered is the action that the host was told last for a container; empty where this stream has carried none.
func (s *orderStream) ordered(container string) state.Action {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent[container].action
}

// forget drops what was sent for containers that have no action under way any more.
func (s *orderStream) forget(pending map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.sent {
		if !pending[id] {
			delete(s.sent, id)
		}
	}
	maps.DeleteFunc(s.failedDeletions, func(id string, _ failedDeletion) bool { return !pending[id] })
}
