package dispatch

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// addressesEvery is the least time between changes of a host's stored addresses, which go to all hosts.
	addressesEvery = 30 * time.Second
	// maxProtected keeps wire.HostAddresses within a message.
	maxProtected = 16_000
)

// addressReport is what a host has reported since it was last compared with the state. It outlives the stream, so
// reconnecting does not evade the limit.
type addressReport struct {
	list   []string
	stored time.Time
}

// validAddresses returns the addresses that other hosts could reach, in canonical form and order.
func validAddresses(reported []string) (list []string) {
	var parsed []netip.Addr
	for _, text := range reported {
		if addr, err := netip.ParseAddr(text); err == nil && addr.Zone() == "" && addr.Unmap().IsGlobalUnicast() {
			parsed = append(parsed, addr.Unmap())
		}
	}
	slices.SortFunc(parsed, netip.Addr.Compare)
	parsed = slices.Compact(parsed)
	for _, addr := range parsed[:min(len(parsed), state.MaxHostAddresses)] {
		list = append(list, addr.String())
	}
	return list
}

// noteAddresses takes the addresses of an inventory. If it has none, the host keeps those that it had. An older agent's
// is the one that it connects from, unless another manager relays the stream.
func (s *orderStream) noteAddresses(inv *wire.Inventory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported := inv.Addresses
	if inv.Egress == nil && s.direct {
		if from, err := netip.ParseAddrPort(s.stream.RemoteAddr().String()); err == nil {
			reported = []string{from.Addr().String()}
		}
	}
	if list := validAddresses(reported); len(list) > 0 {
		s.addresses.list = list
	}
}

// dueAddresses returns nil if there is no report, or the last change is too recent.
func (s *orderStream) dueAddresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.addresses.stored) < addressesEvery {
		return nil
	}
	return s.addresses.list
}

// settleAddresses notes that the state has a list. The host may have reported another one meanwhile.
func (s *orderStream) settleAddresses(list []string, written bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Equal(s.addresses.list, list) {
		s.addresses.list = nil
	}
	if written {
		s.addresses.stored = time.Now()
	}
}

// storeAddresses commits the changed addresses of all hosts together.
func (l *leadership) storeAddresses(ctx context.Context) error {
	if !l.d.hasLevel(state.ReleaseA3110a68) {
		return nil
	}
	changed := make(map[string][]string)
	streams := l.all()
	err := l.d.store.View(func(tx *state.Tx) error {
		for _, s := range streams {
			list := s.dueAddresses()
			if list == nil || len(changed) == state.MaxAddressedHosts {
				continue
			}
			switch stored, err := tx.HostAddresses(s.node); {
			case err != nil:
				return err
			case slices.Equal(stored, list):
				s.settleAddresses(list, false)
			default:
				changed[s.node] = list
			}
		}
		return nil
	})
	if err != nil || len(changed) == 0 {
		return err
	}
	if _, err := l.d.node.Propose(ctx, &state.HostAddressesReported{Addresses: changed}); err != nil {
		return err
	}
	for _, s := range streams {
		if list, ok := changed[s.node]; ok {
			s.settleAddresses(list, true)
		}
	}
	return nil
}

// protectedFrom returns the addresses that the apps on a node must not reach. Beyond the limit, it drops the last
// addresses of the hosts that have the most.
func protectedFrom(tx *state.Tx, node string) (list []string, err error) {
	if site, err := tx.SiteNetwork(); err != nil || !site.ProtectHosts {
		return nil, err
	}
	var byRank [state.MaxHostAddresses][]string
	err = tx.EachHostAddresses(func(id string, addresses []string) {
		for i := 0; i < len(addresses) && id != node; i++ {
			byRank[i] = append(byRank[i], addresses[i])
		}
	})
	list = slices.Concat(byRank[:]...)
	list = list[:min(len(list), maxProtected)]
	slices.Sort(list)
	return slices.Compact(list), err
}
