package snapshots

import "time"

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

func init() { adoptionPatience = time.Second }
