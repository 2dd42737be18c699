package state

import (
	"errors"
	"time"

	"kiosc/cluster/store"
)

var metaVerification = []byte("verification")

// Verification is the progress of the content store's verification. Its findings are in the affected records.
type Verification struct {
	// At is when all content was last checked for presence.
	At time.Time `cbor:",omitzero"`
	// ReadAt is when the last complete pass over the data has ended.
	ReadAt time.Time `cbor:",omitzero"`
	// Cursor is where the current pass continues: the first 32 bits of the objects' hashes.
	Cursor uint32 `cbor:",omitempty"`
}

// Verification returns the zero value if the store has not been verified since it or the state was last replaced.
func (tx *Tx) Verification() (Verification, error) {
	v, _, err := get[Verification](tx, store.Meta, metaVerification)
	s, unreadable := tx.ContentStore()
	if v.At.Before(s.RestoredAt) {
		v = Verification{}
	}
	return v, errors.Join(err, unreadable)
}

// ContentVerified records a verification that has run to its end.
type ContentVerified struct {
	At time.Time
	// Read means that data was read up to Cursor, which is 0 at the end of a pass.
	Read   bool   `cbor:",omitempty"`
	Cursor uint32 `cbor:",omitempty"`
}

func (c *ContentVerified) apply(tx *Tx) (any, error) {
	v, err := tx.Verification()
	if err != nil {
		return nil, err
	}
	if v.At = c.At; c.Read {
		v.Cursor = c.Cursor
	}
	if c.Read && c.Cursor == 0 {
		v.ReadAt = c.At
	}
	return nil, tx.put(store.Meta, metaVerification, v)
}
