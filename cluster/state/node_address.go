package state

import (
	"maps"
	"slices"

	"kiosc/cluster/fault"
)

var bucketHostAddresses = bucket("host_addresses") // node id → []string

const (
	// MaxHostAddresses limits the addresses of one Docker host.
	MaxHostAddresses = 32
	// MaxAddressedHosts limits the hosts in one HostAddressesReported.
	MaxAddressedHosts = 256
	maxAddressLength  = 45
)

// HostAddresses returns the IP addresses that a Docker host has last reported.
func (tx *Tx) HostAddresses(node string) ([]string, error) {
	list, _, err := get[[]string](tx, bucketHostAddresses, []byte(node))
	return list, err
}

// EachHostAddresses calls f for each Docker host with addresses, ordered by node ID.
func (tx *Tx) EachHostAddresses(f func(node string, addresses []string)) error {
	return each(tx, bucketHostAddresses, nil, func(k []byte, list []string) bool {
		f(string(k), list)
		return true
	})
}

// HostAddressesReported replaces the addresses of Docker hosts, which the leader has validated. They are stored, so
// that a host stays protected while its agent is down. It skips unknown nodes.
type HostAddressesReported struct {
	Addresses map[string][]string // by node ID
}

func (c *HostAddressesReported) apply(tx *Tx) (any, error) {
	valid := len(c.Addresses) <= MaxAddressedHosts
	for _, list := range c.Addresses {
		valid = valid && len(list) <= MaxHostAddresses &&
			!slices.ContainsFunc(list, func(a string) bool { return len(a) > maxAddressLength })
	}
	if !valid {
		return nil, fault.New(fault.Invalid, "The report of host addresses is too large.")
	}
	for _, id := range slices.Sorted(maps.Keys(c.Addresses)) {
		n, known, err := tx.Node(id)
		if err == nil && known && n.Role == AgentNode {
			err = tx.setHostAddresses(id, c.Addresses[id])
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (tx *Tx) setHostAddresses(node string, list []string) error {
	if old, err := tx.HostAddresses(node); err != nil || slices.Equal(old, list) {
		return err
	}
	tx.touch(TopicEgress)
	if len(list) == 0 {
		return tx.delete(bucketHostAddresses, []byte(node))
	}
	return tx.put(bucketHostAddresses, []byte(node), list)
}
