package state

import (
	"errors"
	"fmt"
	"runtime/debug"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

// Entry is one command with its position in the Raft log.
type Entry struct {
	Index   uint64
	Command Command // nil for an entry that changes nothing
}

// DecodeEntry decodes a committed entry. Apply reports a decoding error, because its consequence depends on the state.
func DecodeEntry(index uint64, raw []byte) Entry {
	c, err := Decode(raw)
	if err != nil {
		c = undecodable{err}
	}
	return Entry{Index: index, Command: c}
}

type undecodable struct{ err error }

func (u undecodable) apply(*Tx) (any, error) { return nil, u.err }

// Result is the outcome of one command.
type Result struct {
	// Value is what the command returns, such as the changed object.
	Value any
	// Err wraps a *fault.Error if the command was rejected.
	Err error
}

// EntryError reports an entry that could be neither applied nor rejected.
type EntryError struct {
	Index uint64
	Err   error
	Stack []byte // if the command panicked
}

func (e *EntryError) Error() string {
	return fmt.Sprintf("entry %d of the Raft log cannot be applied: %v", e.Index, e.Err)
}

func (e *EntryError) Unwrap() error { return e.Err }

// Apply applies a batch in order and returns one result per entry. It skips entries at or below AppliedIndex. After an
// error, which is an *EntryError or a failure of the state file, the node must apply no later entry.
func (s *Store) Apply(batch []Entry) ([]Result, error) {
	results, changes := make([]Result, len(batch)), make([]store.Change, len(batch))
	for i, entry := range batch {
		changes[i] = store.Change{Index: entry.Index, Make: func(kv *store.Tx) (refused, failure error) {
			results[i], failure = entry.apply(&Tx{kv: kv})
			return results[i].Err, failure
		}}
	}
	if err := s.file.Apply(changes); err != nil {
		return nil, err
	}
	return results, nil
}

func (e *Entry) apply(tx *Tx) (_ Result, failure error) {
	if e.Command == nil {
		return Result{}, nil
	}
	defer func() {
		// A panic may come from this manager's state file alone, so it cannot count as a rejection.
		if p := recover(); p != nil {
			failure = &EntryError{Index: e.Index, Err: fmt.Errorf("%T panicked: %v", e.Command, p), Stack: debug.Stack()}
		}
	}()
	value, err := e.Command.apply(tx)
	switch {
	case err == nil, errors.As(err, new(*fault.Error)):
		return Result{Value: value, Err: err}, nil
	// Below level 5, a leader may have appended a poison entry, which no release could apply. From level 5, every
	// leader calls Check first, so the entry is damage to this manager's log, and rejecting it would make the manager
	// diverge.
	case errors.Is(err, store.ErrUnstorable), errors.Is(err, errPoison) && tx.FeatureLevel() < Level5:
		return Result{Err: unstorable(err)}, nil
	}
	return Result{}, &EntryError{Index: e.Index, Err: err}
}
