package state

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var (
	bucketLinks      = bucket("links")       // container id, link id → Link
	bucketLinkHashes = bucket("link_hashes") // hash → key in links
)

// Link lets whoever has it open one app without an account, and nothing else. It goes with its container.
type Link struct {
	ID        string
	Hash      []byte // of the secret in the link
	Container string
	// Label says for whom the link is. Its visitors are called by it, unless it is for a review.
	Label string
	// Review says that the link is for a review in which neither side may know the other: its visitors don't learn of
	// whom the app is, and those who manage the app only how many came on which day.
	Review bool `cbor:",omitempty"`
	// Public marks the link of a public version; see NewPublicLink.
	Public bool `cbor:",omitempty"`
	// Terms is a text that visitors have to accept before they come in; empty for none.
	Terms string `cbor:",omitempty"`
	// PasswordHash is of the password that is asked for besides; empty for none.
	PasswordHash string `cbor:",omitempty"`
	// MaxVisitors is how many can have the app open at the same time.
	MaxVisitors int
	Issuer      string // user name
	CreatedAt   time.Time
	ExpiresAt   time.Time
	// UsedAt is when somebody last used it, to within a few minutes; zero for never, and always for a review.
	UsedAt time.Time
	// Visits are those of a review that began on each of the last days, the oldest first.
	Visits []DayVisits `cbor:",omitempty"`
}

// linkUser begins the names of links' visitors. No user's name can have a colon.
const linkUser = "link:"

// UserName is what the visitor at a place of the link is called, in headers, logs and the timeline. The places begin
// with 1.
func (l *Link) UserName(place int) string {
	if l.Review {
		return linkUser + reviewer
	}
	if l.Public {
		return publicUser + strconv.Itoa(place)
	}
	if place == 1 {
		return l.Name()
	}
	return linkUser + l.Label + " (" + strconv.Itoa(place) + ")" // no label has brackets
}

// Name is what the link is called in the timeline.
func (l *Link) Name() string { return linkUser + l.Label }

// CameByLink tells whether a name is that of a link's visitor.
func CameByLink(userName string) bool { return strings.HasPrefix(userName, linkUser) }

// Limits of links.
const (
	MaxLinks        = 100 // of a container
	MaxLinkLabel    = 60
	MaxLinkVisitors = 100
	MaxLinkTerms    = 4000
)

// LinkCreated adds a link to a container. Links that have expired are forgotten.
type LinkCreated struct {
	Link Link
}

func (c *LinkCreated) apply(tx *Tx) (any, error) {
	l := &c.Link
	of, ok, err := tx.Container(l.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such app.")
	}
	if of.Status.Pending() && of.Status.Action == Delete {
		return nil, fault.New(fault.Conflict, "The app is being deleted.")
	}
	if l.Public {
		return nil, l.makePublic(tx, &of)
	}
	others, err := tx.LinksOf(of.ID)
	if err != nil {
		return nil, err
	}
	f := validate.New(tx.FeatureLevel())
	l.validate(f)
	living := 0
	for i := range others {
		if !others[i].ExpiresAt.After(l.CreatedAt) {
			if err := others[i].remove(tx, l.Issuer, l.CreatedAt); err != nil {
				return nil, err
			}
			continue
		}
		living++
		if others[i].Label == l.Label {
			f.Add("label",
				msg.New("A link for %s already exists. Revoke it first, or enter a different name.", l.Label))
		}
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	if living >= MaxLinks {
		return nil, fault.New(fault.TooMany, msg.New("The app has reached the limit of %d links. Revoke some "+
			"first.", MaxLinks))
	}
	return nil, l.store(tx)
}

func (l *Link) store(tx *Tx) error {
	at := key(l.Container, l.ID)
	return errors.Join(tx.put(bucketLinks, at, l), tx.putRaw(bucketLinkHashes, l.Hash, at))
}

func (l *Link) validate(f validate.Result) {
	switch {
	case strings.TrimSpace(l.Label) == "":
		f.Add("label", "This field may not be blank.")
	case f.TooLong(l.Label, MaxLinkLabel):
		f.Add("label", msg.New("Ensure this field has no more than %d characters.", MaxLinkLabel))
	case !ValidName(l.Label, AuthLDAP, f.Level): // apps get it in a header
		f.Add("label", "Use only letters, digits, spaces and . _ @ + - ' and start with a letter or digit.")
	}
	if l.Label == reviewer && !l.Review {
		f.Add("label", "This name is reserved for review links. Enter a different name.")
	}
	l.validateLimits(f)
}

func (l *Link) validateLimits(f validate.Result) {
	if f.TooLong(l.Terms, MaxLinkTerms) {
		f.Add("terms", msg.New("Ensure this field has no more than %d characters.", MaxLinkTerms))
	}
	if l.MaxVisitors < 1 || l.MaxVisitors > MaxLinkVisitors {
		f.Add("max_visitors", msg.New("Enter a number from 1 to %d.", MaxLinkVisitors))
	}
	if !l.ExpiresAt.After(l.CreatedAt) {
		f.Add("date_expire", "Enter a time in the future.")
	}
}

// LinkRevoked takes back a link: whoever has come by it loses the access at once.
type LinkRevoked struct {
	Container, ID string
	User          string // user name
	At            time.Time
}

func (c *LinkRevoked) apply(tx *Tx) (any, error) {
	l, ok, err := tx.LinkOf(c.Container, c.ID)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such link.")
	}
	return nil, l.remove(tx, c.User, c.At)
}

// remove forgets a link with its visitors.
func (l *Link) remove(tx *Tx, user string, at time.Time) error {
	visits, err := tx.LinkVisitsOf(l.ID)
	for i := range visits {
		err = errors.Join(err, visits[i].end(tx, user, at))
	}
	return errors.Join(err, l.rememberReview(tx), tx.delete(bucketLinks, key(l.Container, l.ID)),
		tx.delete(bucketLinkHashes, l.Hash))
}

// removeLinks forgets all links of a container that is removed.
func (tx *Tx) removeLinks(container string) error {
	links, err := tx.LinksOf(container)
	for i := range links {
		err = errors.Join(err, links[i].remove(tx, "", time.Time{}))
	}
	return err
}

// Link returns the link with this hash. The caller checks ExpiresAt.
func (tx *Tx) Link(hash []byte) (l Link, ok bool, err error) {
	at := tx.raw(bucketLinkHashes, hash)
	if at == nil {
		return l, false, nil
	}
	return get[Link](tx, bucketLinks, at)
}

// LinkOf returns a container's link by its id. The caller checks ExpiresAt.
func (tx *Tx) LinkOf(container, id string) (l Link, ok bool, err error) {
	return get[Link](tx, bucketLinks, key(container, id))
}

// LinksOf returns a container's links, the newest first. The caller checks ExpiresAt.
func (tx *Tx) LinksOf(container string) (links []Link, err error) {
	err = each(tx, bucketLinks, key(container, ""), func(_ []byte, l Link) bool {
		links = append(links, l)
		return true
	})
	slices.SortStableFunc(links, func(a, b Link) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return links, err
}
