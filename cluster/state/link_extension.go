package state

import (
	"time"

	"kiosc/cluster/fault"
)

// LinkExtended postpones the expiry of a link that is still valid. Applied, it returns the Link.
type LinkExtended struct {
	Container, ID string
	At            time.Time
	ExpiresAt     time.Time
}

func (c *LinkExtended) apply(tx *Tx) (any, error) {
	l, ok, err := tx.LinkOf(c.Container, c.ID)
	if err != nil || !ok || !l.ExpiresAt.After(c.At) {
		return nil, orElse(err, ErrNoActiveLink)
	}
	if !c.ExpiresAt.After(l.ExpiresAt) {
		return nil, fault.Field("days", "The link is already valid for longer. Enter more days, counted from today.")
	}
	l.ExpiresAt = c.ExpiresAt
	return l, tx.put(bucketLinks, key(l.Container, l.ID), l)
}

// ErrNoActiveLink is for users who manage links. Visitors get ErrNoLink.
var ErrNoActiveLink = fault.New(fault.NotFound, "This link has expired or was revoked. Create a new link instead.")
