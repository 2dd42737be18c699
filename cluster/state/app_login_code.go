package state

import (
	"time"

	"kiosc/cluster/fault"
)

var bucketAppCodes = bucket("app_codes") // end (8 bytes of Unix time) and hash of each used code → nothing

// codeMargin is how long a used code is remembered after it has expired. Managers whose clocks differ by less can't
// make a code count twice.
const codeMargin = 10 * time.Minute

// maxForget bounds what one command clears up.
const maxForget = 100

// AppCodeUsed notes that a one-time code is used, and refuses one that was used before or has expired. A used code
// takes about 30 bytes until it is forgotten, some time after its end.
type AppCodeUsed struct {
	// ID is the code's hash, ExpiresAt until when the code counts.
	ID        []byte
	ExpiresAt time.Time
	At        time.Time
}

func (c *AppCodeUsed) apply(tx *Tx) (any, error) {
	if !c.ExpiresAt.After(c.At) {
		return nil, fault.New(fault.Conflict, "This link has expired.")
	}
	if tx.CodeUsed(c.ID, c.ExpiresAt) {
		return nil, fault.New(fault.Conflict, "This link has already been used.")
	}
	if err := tx.forgetAppCodes(c.At.Add(-codeMargin)); err != nil {
		return nil, err
	}
	return nil, tx.putRaw(bucketAppCodes, codeKey(c.ID, c.ExpiresAt), nil)
}

// CodeUsed reports whether a one-time code was used. The result is only meaningful until the code expires.
func (tx *Tx) CodeUsed(id []byte, expires time.Time) bool {
	return tx.raw(bucketAppCodes, codeKey(id, expires)) != nil
}

func codeKey(id []byte, expires time.Time) []byte { return append(be64(uint64(expires.Unix())), id...) }

// forgetAppCodes forgets the oldest codes of those that have expired before a time.
func (tx *Tx) forgetAppCodes(before time.Time) error {
	var old [][]byte
	end := string(be64(uint64(before.Unix())))
	for k := range tx.all(bucketAppCodes, nil) {
		if string(k[:8]) >= end || len(old) == maxForget {
			break
		}
		old = append(old, k)
	}
	for _, k := range old {
		if err := tx.delete(bucketAppCodes, k); err != nil {
			return err
		}
	}
	return nil
}
