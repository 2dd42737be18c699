package site

import (
	"context"
	"strconv"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Network holds the site's default egress policy and its host protection.
type Network = state.SiteNetwork

// NetworkChange changes the fields that are not nil.
type NetworkChange struct {
	// Egress is text that egress.Parse reads.
	Egress       *string
	ProtectHosts *bool
}

// Network returns the site's network rules, for administrators.
func (s *Service) Network(a auth.Actor) (n Network, err error) {
	if err := a.CheckAdmin(); err != nil {
		return n, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		n, err = tx.SiteNetwork()
		return err
	})
	return n, err
}

// SetNetwork changes the site's network rules, for administrators. A redundant change records no event.
func (s *Service) SetNetwork(ctx context.Context, a auth.Actor, change NetworkChange) (Network, error) {
	before, err := s.Network(a)
	if err != nil {
		return Network{}, err
	}
	c := &state.SiteNetworkChanged{ProtectHosts: change.ProtectHosts}
	if change.Egress != nil {
		policy, err := egress.Parse(*change.Egress)
		if err != nil {
			return Network{}, fault.Field("egress", msg.OfError(err))
		}
		c.Egress = &policy
	}
	if _, err := timeline.Act[bool](ctx, s.cfg.Timeline, c, networkEvent(a, before, c.On(before))); err != nil {
		return Network{}, err
	}
	return s.Network(a)
}

func networkEvent(a auth.Actor, before, after Network) state.Event {
	var policy, protection msg.Text
	switch {
	case before.ProtectHosts == after.ProtectHosts:
	case after.ProtectHosts:
		protection = "enable host protection"
	default:
		protection = "disable host protection"
	}
	if protection == "" || !before.Egress.Equal(after.Egress) {
		policy = msg.New("change the default egress policy from %s to %s", timeline.ShortPolicy(before.Egress),
			timeline.ShortPolicy(after.Egress))
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "network_set", msg.Join("; ", policy, protection))
	e.Extra = map[string]string{
		"old_egress":        before.Egress.String(),
		"new_egress":        after.Egress.String(),
		"old_protect_hosts": strconv.FormatBool(before.ProtectHosts),
		"new_protect_hosts": strconv.FormatBool(after.ProtectHosts),
	}
	return e
}
