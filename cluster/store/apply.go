package store

import (
	"errors"

	bolt "go.etcd.io/bbolt"
)

// Change is one entry of the log.
type Change struct {
	Index uint64
	// Make writes it. What it returns as refused undoes all that it wrote, and nothing else. A failure means that the
	// file can't be used any more. Make may be called twice; only the last call counts.
	Make func(tx *Tx) (refused, failure error)
}

// Apply makes changes in one transaction, in their order. Those at or below AppliedIndex are passed over. An error
// means that the file can't be written or is damaged: none of the changes counts as made.
func (s *Store) Apply(changes []Change) error {
	touched, err := s.applyAll(changes)
	if errors.Is(err, errRefused) && len(changes) > 1 {
		// One was refused after it had begun to write. Each is made by itself, so that only that one is undone.
		for i := range changes {
			if err := s.Apply(changes[i : i+1]); err != nil {
				return err
			}
		}
		return nil
	}
	if err != nil && !errors.Is(err, errRefused) {
		return err
	}
	s.watches.notify(touched)
	return nil
}

// errRefused undoes a transaction because of a change that was refused half-way.
var errRefused = errors.New("a change was rejected after a partial write")

func (s *Store) applyAll(changes []Change) (touched map[string]struct{}, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	last := s.AppliedIndex()
	err = s.db.Update(func(btx *bolt.Tx) error {
		tx := &Tx{btx: btx, store: s}
		for _, c := range changes {
			if c.Index <= last {
				continue
			}
			tx.dirty = false
			refused, err := c.Make(tx)
			if err != nil {
				return err
			}
			if refused != nil && tx.dirty {
				return errRefused
			}
			last = c.Index
		}
		touched = tx.touched
		return tx.setIndex(last)
	})
	if errors.Is(err, errRefused) && len(changes) == 1 { // only the index moves on
		last, touched = changes[0].Index, nil
		err = s.db.Update(func(btx *bolt.Tx) error { return (&Tx{btx: btx, store: s}).setIndex(last) })
	}
	if err != nil {
		return nil, err
	}
	s.stamps.record(touched, last)
	s.setIndex(last)
	return touched, nil
}
