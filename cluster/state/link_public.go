package state

import (
	"errors"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/validate"
)

// publicUser begins the names of a public version's visitors. No label has a number sign.
const publicUser = linkUser + "public#"

// CameInPublic reports whether a name is that of a public version's visitor.
func CameInPublic(userName string) bool { return strings.HasPrefix(userName, publicUser) }

// NewPublicLink returns the link that opens a version at its permanent URL. It has the version's ID, so there is at
// most one, and it does not expire. Nobody needs the secret of its hash.
func NewPublicLink(container string, hash []byte, issuer string, at time.Time) Link {
	return Link{
		ID:        container,
		Hash:      hash,
		Container: container,
		Public:    true,
		Issuer:    issuer,
		CreatedAt: at,
		ExpiresAt: time.Date(9000, time.January, 1, 0, 0, 0, 0, time.UTC),
	}
}

// PublicLink returns the link of a public version.
func (tx *Tx) PublicLink(container string) (l Link, ok bool, err error) {
	l, ok, err = tx.LinkOf(container, container)
	return l, ok && l.Public, err
}

func (c *LinkCreated) needs() FeatureLevel {
	if c.Link.Public {
		return ReleaseA3110a68
	}
	return 0
}

// makePublic stores a public link. Other limits replace the former link, and so end its visits.
func (l *Link) makePublic(tx *Tx, of *Container) error {
	if !of.Published() || l.ID != of.ID || l.Review || l.PasswordHash != "" {
		return fault.New(fault.Invalid, "Only a published version can be public. Publish a version of the app first.")
	}
	if of.Spec.HasParameter(spec.FileParameter) {
		return fault.New(fault.Conflict, "This version cannot be public, because its file parameter would show the "+
			"project's small files to everyone. Publish a version without that parameter.")
	}
	f := validate.New(tx.FeatureLevel())
	if l.validateLimits(f); f.Err() != nil {
		return f.Err()
	}
	former, ok, err := tx.LinkOf(of.ID, l.ID)
	if err != nil || ok && former.Public && former.Terms == l.Terms && former.MaxVisitors == l.MaxVisitors {
		return err
	}
	if ok {
		err = former.remove(tx, l.Issuer, l.CreatedAt)
	}
	return errors.Join(err, l.store(tx))
}
