package state

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"kiosc/cluster/store"
)

// CheckContainers applies the invariants of containers.
func CheckContainers(t testing.TB, tx *Tx) { invariants{t, tx}.containers() }

// AppCodesUsed counts the used codes that are remembered.
func (tx *Tx) AppCodesUsed() int { return tx.count(bucketAppCodes, nil, 1<<30) }

// RemoveFilesOf is what the deletion of a project does with its files.
func (s *Store) RemoveFilesOf(project string) error {
	return s.file.Apply([]store.Change{{Index: s.AppliedIndex() + 1, Make: func(kv *store.Tx) (refused, failure error) {
		return nil, (&Tx{kv: kv}).removeFilesOf(project)
	}}})
}

// RawEvent is an event as it is stored.
func (s *Store) RawEvent(number uint64) (raw []byte) {
	s.file.View(func(kv *store.Tx) error {
		raw = bytes.Clone(kv.Raw(bucketEvents, be64(number)))
		return nil
	})
	return raw
}

// VerifyAltered checks the timeline as it would be with other bytes for an event, or without it for nil.
func (s *Store) VerifyAltered(number uint64, raw []byte) (found error) {
	undo := errors.New("undone")
	err := s.file.Apply([]store.Change{{Index: s.AppliedIndex() + 1, Make: func(kv *store.Tx) (refused, failure error) {
		if raw == nil {
			failure = kv.Delete(bucketEvents, be64(number))
		} else {
			failure = kv.PutRaw(bucketEvents, be64(number), raw)
		}
		_, found = (&Tx{kv: kv}).VerifyEvents()
		return undo, failure
	}}})
	return errors.Join(found, err)
}

// Dump is all that the state has, as text.
func (tx *Tx) Dump() (all []string) {
	for _, name := range append([][]byte{store.Meta}, buckets...) {
		for k, v := range tx.all(name, nil) {
			all = append(all, fmt.Sprintf("%s %q %q", name, k, v))
		}
	}
	return all
}
