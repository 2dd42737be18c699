package state

import "errors"

var bucketWithdrawnLinks = bucket("withdrawn_links") // link's hash → WithdrawnLink

// WithdrawnLink remains of a link whose version was withdrawn, so that its visitors learn why it no longer works.
type WithdrawnLink struct {
	Container string
	// Named means that the link's page showed the version's title to anyone who had the link.
	Named bool `cbor:",omitempty"`
}

// WithdrawnLink returns what remains of the link with this hash.
func (tx *Tx) WithdrawnLink(hash []byte) (l WithdrawnLink, ok bool, err error) {
	return get[WithdrawnLink](tx, bucketWithdrawnLinks, hash)
}

// keepLinks records the version's valid links before they are removed.
func (t *Tombstone) keepLinks(tx *Tx) error {
	links, err := tx.LinksOf(t.ID)
	for _, l := range links {
		if l.Public {
			t.Public = true
		} else if l.ExpiresAt.After(t.At) {
			named := !l.Review && l.PasswordHash == ""
			err = errors.Join(err, tx.put(bucketWithdrawnLinks, l.Hash, WithdrawnLink{t.ID, named}))
		}
	}
	return err
}
