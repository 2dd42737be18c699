package state

import (
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketConcerns = bucket("concerns") // key → Concern

// Limits of concerns.
const (
	MaxConcerns    = 500  // at a time
	MaxConcernKey  = 500  // bytes
	MaxConcernText = 2000 // bytes
)

// Concern is something that administrators should look at, and that continues until they have done something or it has
// passed.
type Concern struct {
	// Key is the same for one cause, whatever figures are in the text.
	Key string
	// Text are sentences.
	Text  string
	Since time.Time
	// TextMsg is Text for translation; see msg.Stored.
	TextMsg msg.Text `cbor:",omitempty" json:"-"`
}

// ConcernsChanged says which concerns the leader has found, and which of the known ones are over. Each gives notice to
// administrators once.
type ConcernsChanged struct {
	Found []Concern
	Over  []string // keys
	At    time.Time
}

func (c *ConcernsChanged) apply(tx *Tx) (any, error) {
	if len(c.Found) > MaxConcerns {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d warnings.", MaxConcerns))
	}
	for _, k := range c.Over {
		old, known, err := get[Concern](tx, bucketConcerns, []byte(k))
		if err != nil {
			return nil, err
		}
		if !known {
			continue
		}
		if err := tx.delete(bucketConcerns, []byte(k)); err != nil {
			return nil, err
		}
		if err := tx.notifyAdmins(Notice{At: c.At, Kind: NoticeConcernOver, Reason: old.Text,
			ReasonMsg: old.TextMsg}); err != nil {
			return nil, err
		}
	}
	for _, one := range c.Found {
		if one.Key == "" || len(one.Key) > MaxConcernKey || len(one.Text) > MaxConcernText {
			return nil, fault.New(fault.Invalid, "The warning is too long.")
		}
		if tx.raw(bucketConcerns, []byte(one.Key)) != nil || tx.count(bucketConcerns, nil, MaxConcerns) == MaxConcerns {
			continue
		}
		one.TextMsg = tx.message(one.Text, one.TextMsg)
		if err := tx.put(bucketConcerns, []byte(one.Key), one); err != nil {
			return nil, err
		}
		if err := tx.notifyAdmins(Notice{At: one.Since, Kind: NoticeConcern, Reason: one.Text,
			ReasonMsg: one.TextMsg}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// Concerns lists what administrators were given notice of and is not over, in an order that stays the same.
func (tx *Tx) Concerns() (list []Concern, err error) {
	err = each(tx, bucketConcerns, nil, func(_ []byte, c Concern) bool {
		list = append(list, c)
		return true
	})
	return list, err
}
