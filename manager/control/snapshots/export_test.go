package snapshots

import (
	"time"

	"kiosc/cluster/state"
)

// Cleaning reports whether a requested snapshot still holds its repository. It writes its receipt and applies the
// retention after its outcome is known.
func (c *Controller) Cleaning(repository string) bool {
	l := c.current.Load()
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	holder := l.claims[repository]
	return holder != nil && holder.purpose == forDemand
}

// Sample is the leader's periodic search for vanished snapshots.
func (c *Controller) Sample(all ...state.SnapshotRepository) error {
	return c.current.Load().markVanished(all)
}

func init() { adoptionPatience = time.Second }
