package state

import (
	"bytes"
	"time"
)

// AppUse reads one user's favourites and last accesses for many containers. It is fastest in the order of their IDs.
type AppUse struct {
	tx                   *Tx
	user                 *User
	favourites, accesses gap
}

// AppUseOf returns a reader that is valid until the view ends.
func (tx *Tx) AppUseOf(user *User) *AppUse { return &AppUse{tx: tx, user: user} }

// Of returns Favourite and LastAccessOf for a container.
func (u *AppUse) Of(container string) (favourite bool, last time.Time, err error) {
	if u.accesses.has(u.tx, bucketAccesses, container, u.user.Name) {
		last, err = u.tx.LastAccessOf(container, u.user.Name)
	}
	return u.favourites.has(u.tx, bucketFavourites, container, u.user.ID), last, err
}

// gap is the range without keys that the last seek in a bucket has found. Lookups inside it need no seek.
type gap struct {
	from, to []byte // to is exclusive, and nil for the end of the bucket
	wanted   []byte // a buffer
}

func (g *gap) has(tx *Tx, bucket []byte, container, user string) bool {
	g.wanted = append(append(append(g.wanted[:0], container...), 0), user...)
	if g.from == nil || bytes.Compare(g.wanted, g.from) < 0 || g.to != nil && bytes.Compare(g.wanted, g.to) > 0 {
		g.from = append(g.from[:0], g.wanted...)
		g.to = tx.seek(bucket, g.from)
	}
	return bytes.Equal(g.wanted, g.to)
}
