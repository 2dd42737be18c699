package state

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketReads = bucket("reads") // hour (8 bytes), digest → recentRead

const (
	// MaxReads bounds the events of one command.
	MaxReads = 100
	// MaxDenials is how many denials of one user the timeline lists per hour.
	MaxDenials = 20
	// maxReadAddresses is from how many addresses one read is listed per hour. An IPv6 client can have any number.
	maxReadAddresses = 10
)

// ReadsRecorded adds events about data that was read or, with the status EventFailed, denied. It drops those that
// repeat an event of the last hour.
type ReadsRecorded struct {
	Events []Event
}

// recentRead is what the timeline already has about one read, or about one user's denials.
type recentRead struct {
	At        time.Time `cbor:",omitzero"`
	Addresses []string  `cbor:",omitempty"`
	Denials   int       `cbor:",omitempty"`
}

// RecordReads returns the command that adds such events at a feature level. Below Level7 it combines nothing, and omits
// the addresses, which older managers would show to project owners.
func RecordReads(level FeatureLevel, events ...Event) (c Command, err error) {
	if level >= Level7 {
		return &ReadsRecorded{Events: events}, nil
	}
	for _, e := range events {
		if c == nil {
			c = &Recorded{Event: e.WithoutAddress()}
		} else if c, err = Record(e.WithoutAddress(), c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *ReadsRecorded) apply(tx *Tx) (any, error) {
	if len(c.Events) > MaxReads {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d accesses.", MaxReads))
	}
	for _, e := range c.Events {
		if err := tx.recordRead(e); err != nil {
			return nil, err
		}
	}
	if len(c.Events) == 0 {
		return nil, nil
	}
	return nil, tx.forgetReads(c.Events[0].Time.Add(-2 * accessEvent))
}

func (r *recentRead) covers(address string) bool {
	return slices.Contains(r.Addresses, address) || len(r.Addresses) >= maxReadAddresses
}

// RepeatsRead reports whether ReadsRecorded would drop an event as a repeat.
func (tx *Tx) RepeatsRead(e *Event) (bool, error) {
	_, recent, err := tx.recentRead(e.Time, e.readSubject())
	return recent.covers(e.Extra[AddressDetail]), err
}

func (tx *Tx) recordRead(e Event) error {
	address := e.Extra[AddressDetail]
	at, recent, err := tx.recentRead(e.Time, e.readSubject())
	if err != nil || recent.covers(address) {
		return err
	}
	if e.Status == EventFailed {
		if listed, err := tx.countDenial(&e); err != nil || !listed {
			return err
		}
	}
	recent.Addresses = append(recent.Addresses, address)
	return errors.Join(tx.put(bucketReads, at, recent), tx.record(e))
}

// readSubject is the same for events that differ only in their ID, time and address.
func (e *Event) readSubject() []byte {
	parts := []string{e.User, e.Via, e.Project, e.Name, e.Description}
	for _, o := range e.Objects {
		parts = append(parts, o.ID)
	}
	for _, name := range slices.Sorted(maps.Keys(e.WithoutAddress().Extra)) {
		parts = append(parts, name, e.Extra[name])
	}
	return key(parts...)
}

// recentRead returns the record within an hour of a time, or a new one. It may be later, as reports can be delayed.
func (tx *Tx) recentRead(at time.Time, subject []byte) (k []byte, r recentRead, err error) {
	for _, offset := range []time.Duration{0, -accessEvent, accessEvent} {
		k = readKey(at.Add(offset), subject)
		r, ok, err := get[recentRead](tx, bucketReads, k)
		if err != nil || ok && at.Sub(r.At).Abs() < accessEvent {
			return k, r, err
		}
	}
	return readKey(at, subject), recentRead{At: at}, nil
}

// countDenial reports whether a denial is within its user's limit. For the first that is not, it adds a warning.
func (tx *Tx) countDenial(e *Event) (listed bool, err error) {
	at := readKey(e.Time, key("denials", e.User))
	r, _, err := get[recentRead](tx, bucketReads, at)
	if err != nil || r.Denials > MaxDenials {
		return false, err
	}
	if r.Denials++; r.Denials > MaxDenials {
		err = tx.record(Event{
			ID:          uuid.NewSHA1(uuid.Nil, key("denials", e.ID)).String(),
			Time:        e.Time,
			User:        e.User,
			Via:         e.Via,
			App:         "userprofile",
			Name:        "denials_omitted",
			Description: msg.Key("access was denied repeatedly; further denials in this hour are not listed"),
			Status:      EventFailed,
			Classified:  true,
		})
	}
	return r.Denials <= MaxDenials, errors.Join(err, tx.put(bucketReads, at, r))
}

// forgetReads drops the records of the hours before a time, but at most as many as one command can add.
func (tx *Tx) forgetReads(before time.Time) (err error) {
	var old [][]byte
	for k := range tx.all(bucketReads, nil) {
		if len(old) == 2*MaxReads || bytes.Compare(k, hourKey(before)) >= 0 {
			break
		}
		old = append(old, bytes.Clone(k))
	}
	for _, k := range old {
		err = errors.Join(err, tx.delete(bucketReads, k))
	}
	return err
}

func hourKey(at time.Time) []byte {
	return be64(uint64(max(0, at.Unix()/int64(accessEvent.Seconds()))))
}

func readKey(at time.Time, subject []byte) []byte {
	digest := sha256.Sum256(subject)
	return append(hourKey(at), digest[:]...)
}
