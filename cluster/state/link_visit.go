package state

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/fault"
)

var (
	bucketLinkVisits   = bucket("link_visits")    // hash → LinkVisit
	bucketLinkVisitsOf = bucket("link_visits_of") // link id, hash → nothing
)

// LinkVisit is what a Session is for a user: one browser in which someone has opened a link. The secret is in the
// cookie only.
type LinkVisit struct {
	Hash            []byte
	Container, Link string // ids
	// Place is which of the link's visitors it is, from 1 on. Who takes a place later has the same id and name, so that
	// there are no more of them, and of what apps keep for each user, than the link has places.
	Place     int
	CreatedAt time.Time
	ExpiresAt time.Time
	// UsedAt is when it was last used, to within a few minutes; zero for never since it was opened.
	UsedAt time.Time
}

// LastUse is when the visitor was last seen, to within a few minutes.
func (v *LinkVisit) LastUse() time.Time {
	if v.UsedAt.After(v.CreatedAt) {
		return v.UsedAt
	}
	return v.CreatedAt
}

// LinkPatience is for how long a visitor keeps the place who does nothing while others want it.
const LinkPatience = 10 * time.Minute

// LinkOpened lets someone in who has opened a link. How many there may be is decided here, so that no number at once,
// over whichever managers, becomes more. Applied, it returns the LinkVisit.
type LinkOpened struct {
	Link      []byte // hash
	Hash      []byte // of the visitor's secret
	At        time.Time
	ExpiresAt time.Time // the link's end counts if it is earlier
}

// ErrNoLink says that a link leads nowhere, or no longer.
var ErrNoLink = fault.New(fault.NotFound, "This link is no longer valid. Ask the person who sent it for a new one.")

func (c *LinkOpened) apply(tx *Tx) (any, error) {
	l, ok, err := tx.Link(c.Link)
	if err != nil {
		return nil, err
	}
	of, there, err := tx.Container(l.Container)
	if err != nil {
		return nil, err
	}
	if !ok || !there || of.Status.Pending() && of.Status.Action == Delete || !l.ExpiresAt.After(c.At) {
		return nil, ErrNoLink
	}
	place, err := l.makeRoom(tx, c.At)
	if err != nil {
		return nil, err
	}
	v := LinkVisit{Hash: c.Hash, Container: l.Container, Link: l.ID, Place: place, CreatedAt: c.At, ExpiresAt: c.ExpiresAt}
	if l.ExpiresAt.Before(v.ExpiresAt) {
		v.ExpiresAt = l.ExpiresAt
	}
	if l.Review {
		l.countVisit(c.At)
	} else {
		l.UsedAt = c.At
	}
	return v, errors.Join(tx.put(bucketLinks, key(l.Container, l.ID), l), tx.put(bucketLinkVisits, v.Hash, v),
		tx.putRaw(bucketLinkVisitsOf, owned(l.ID, v.Hash), nil))
}

// makeRoom finds a place for another visitor. It forgets visitors whose time is over and, if there still is none, the
// one who has done nothing for longest.
func (l *Link) makeRoom(tx *Tx, at time.Time) (place int, err error) {
	visits, err := tx.LinkVisitsOf(l.ID)
	if err != nil {
		return 0, err
	}
	var idlest *LinkVisit
	taken := make(map[int]bool)
	for i := range visits {
		v := &visits[i]
		if !v.ExpiresAt.After(at) {
			if err := v.end(tx, "", at); err != nil {
				return 0, err
			}
			continue
		}
		taken[v.Place] = true
		if err := v.countComputing(tx); err != nil {
			return 0, err
		}
		if idlest == nil || v.LastUse().Before(idlest.LastUse()) {
			idlest = v
		}
	}
	for place := range l.MaxVisitors {
		if !taken[place+1] {
			return place + 1, nil
		}
	}
	// That a link for a review is full would tell whoever tries it that someone is there.
	if l.Review || at.Sub(idlest.LastUse()) >= LinkPatience {
		return idlest.Place, idlest.end(tx, "", at)
	}
	return 0, fault.New(fault.Conflict, "This link has reached its limit of concurrent visitors. Try again in a few "+
		"minutes.")
}

// countComputing counts a busy per-user instance as use, so that the link's next visitor does not terminate it.
func (v *LinkVisit) countComputing(tx *Tx) error {
	own, seated, err := tx.InstanceOf(v.Container, v.User())
	if err != nil || !seated || own.Interchangeable() || tx.FeatureLevel() < ReleaseA3110a68 {
		return err
	}
	busy, err := tx.LastBusy(own.ID)
	v.UsedAt = latest(v.UsedAt, busy)
	return err
}

// end takes the access from a visitor, with the own instance or the seat if there is one.
func (v *LinkVisit) end(tx *Tx, user string, at time.Time) error {
	tx.touch(TopicAccount(v.User()))
	own, there, err := tx.InstanceOf(v.Container, v.User())
	switch {
	case err != nil || !there:
	case own.Visitor == v.User():
		err = own.discard(tx, user, at)
	default:
		err = tx.delete(bucketSeats, key(v.Container, v.User()))
	}
	return errors.Join(err, tx.delete(bucketLinkVisits, v.Hash), tx.delete(bucketLinkVisitsOf, owned(v.Link, v.Hash)))
}

// LinkVisit returns the visit with this hash. The caller checks ExpiresAt.
func (tx *Tx) LinkVisit(hash []byte) (v LinkVisit, ok bool, err error) {
	return get[LinkVisit](tx, bucketLinkVisits, hash)
}

// LinkVisitsOf returns a link's visits, in an order that stays the same. The caller checks ExpiresAt.
func (tx *Tx) LinkVisitsOf(link string) ([]LinkVisit, error) {
	return openedBy[LinkVisit](tx, bucketLinkVisitsOf, bucketLinkVisits, link)
}

// useLinkVisit notes when a visitor was last seen.
func (tx *Tx) useLinkVisit(use CredentialUse) error {
	v, ok, err := tx.LinkVisit(use.Hash)
	if err != nil || !ok || !use.At.After(v.UsedAt) {
		return err
	}
	v.UsedAt = use.At
	l, ok, err := tx.LinkOf(v.Container, v.Link)
	if err == nil && ok && !l.Review && use.At.After(l.UsedAt) {
		l.UsedAt = use.At
		err = tx.put(bucketLinks, key(l.Container, l.ID), l)
	}
	return errors.Join(err, tx.put(bucketLinkVisits, v.Hash, v))
}

// linkVisitor begins the ids of links' visitors, which are also part of the names of volumes.
const linkVisitor = "link-"

// User is the visitor's id.
func (v *LinkVisit) User() string { return linkVisitor + v.Link + "." + strconv.Itoa(v.Place) }

// isLinkVisitor reports whether an id is no user's. Such a one has no role anywhere, and not what everybody has in a
// project that is open to all users either.
func isLinkVisitor(id string) bool { return strings.HasPrefix(id, linkVisitor) }

// VisitsByLink reports whether the link visitor with this ID has a visit that has not expired.
func (tx *Tx) VisitsByLink(id string, at time.Time) (bool, error) {
	link, _, _ := strings.Cut(strings.TrimPrefix(id, linkVisitor), ".")
	visits, err := tx.LinkVisitsOf(link)
	return slices.ContainsFunc(visits, func(v LinkVisit) bool { return v.User() == id && v.ExpiresAt.After(at) }), err
}

// VisitorOf returns the user of a per-user instance. A link visitor has only an ID and a name. If there is neither, it
// returns the zero User.
func (tx *Tx) VisitorOf(c *Instance) (User, error) {
	if !isLinkVisitor(c.Visitor) {
		u, _, err := tx.User(c.Visitor)
		return u, err
	}
	if c.Visitor == checkVisitor {
		return User{ID: c.Visitor, Name: CheckUser}, nil
	}
	id, number, _ := strings.Cut(strings.TrimPrefix(c.Visitor, linkVisitor), ".")
	place, _ := strconv.Atoi(number) // as User has written it
	l, ok, err := tx.LinkOf(c.Container, id)
	if !ok {
		l.Label = "revoked" // until its instance is removed
	}
	return User{ID: c.Visitor, Name: l.UserName(place)}, err
}

// visitorNamed is the id of a container's visitor, a user or one who has come by a link; empty if there is none of
// the name.
func (tx *Tx) visitorNamed(container, name string) (string, error) {
	if !CameByLink(name) {
		u, _, err := tx.UserByName(name)
		return u.ID, err
	}
	links, err := tx.LinksOf(container)
	for _, l := range links {
		visits, wrong := tx.LinkVisitsOf(l.ID)
		err = errors.Join(err, wrong)
		for _, v := range visits {
			if l.UserName(v.Place) == name {
				return v.User(), err
			}
		}
	}
	return "", err
}
