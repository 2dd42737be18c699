package state

import (
	"errors"
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

// A Command is one intent to change the state. Everything that could differ between nodes (time, ids, random values)
// is made before the command is proposed and lies in its fields.
//
// apply reads the clock never and Docker never. It returns an *Error where a rule forbids the change, and then nothing
// of the command remains in the state.
type Command interface {
	apply(tx *Tx) (any, error)
}

// commandFormat is the first byte of every encoded command.
const commandFormat = 1

// flagSkippable marks a command that a node which doesn't know its kind may pass over. Any other unknown kind stops
// the node, because going on would let its state diverge.
const flagSkippable = 1

// Restricts tells whether a command may take a right from somebody. Once such a one is confirmed, not even a power
// failure may undo it on the manager that has done so.
func Restricts(c Command) bool {
	if r, ok := c.(*Recorded); ok {
		return len(r.Command) > 1 && !rowByKind[Kind(r.Command[1])].is(harmless)
	}
	r, ok := rowOf(c)
	return ok && !r.is(harmless)
}

// Encode gives a command's bytes for the Raft log: format, kind, flags, then CBOR.
func Encode(c Command) ([]byte, error) {
	r, ok := rowOf(c)
	if !ok {
		return nil, fmt.Errorf("command %T is not in the table", c)
	}
	body, err := store.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encoding %T: %w", c, err)
	}
	var flags byte
	if r.is(skippable) {
		flags = flagSkippable
	}
	return append([]byte{commandFormat, byte(r.kind), flags}, body...), nil
}

// Decode is the reverse of Encode. It returns nil for a command that may be passed over, and ErrNewer for any other
// that this kiosc doesn't know.
func Decode(raw []byte) (Command, error) {
	if len(raw) < 3 {
		return nil, fmt.Errorf("a command of %d bytes", len(raw))
	}
	r, ok := rowByKind[Kind(raw[1])]
	if raw[0] != commandFormat || !ok {
		if raw[0] == commandFormat && raw[2]&flagSkippable != 0 {
			return nil, nil
		}
		return nil, fmt.Errorf("%w (format %d, kind %d)", ErrNewer, raw[0], raw[1])
	}
	c := r.new()
	if err := store.Unmarshal(raw[3:], c); err != nil {
		return nil, fmt.Errorf("decoding %T: %w", c, err)
	}
	return c, nil
}

// Entry is one command with its place in the Raft log.
type Entry struct {
	Index   uint64
	Command Command
}

// Result is what became of one command.
type Result struct {
	// Value is what the command returns, such as the changed object.
	Value any
	// Err is an *Error where a rule forbade the command.
	Err error
}

// Apply applies a batch in one transaction, in order, and returns one result each. Entries at or below AppliedIndex
// are passed over. A returned error means that the state file can't be written or is damaged: the node must stop.
func (s *Store) Apply(batch []Entry) ([]Result, error) {
	results, changes := make([]Result, len(batch)), make([]store.Change, len(batch))
	for i, entry := range batch {
		changes[i] = store.Change{Index: entry.Index, Make: func(kv *store.Tx) (refused, failure error) {
			results[i], failure = entry.apply(&Tx{kv})
			return results[i].Err, failure
		}}
	}
	if err := s.file.Apply(changes); err != nil {
		return nil, err
	}
	return results, nil
}

// apply returns an error only where the node can't go on.
func (e *Entry) apply(tx *Tx) (Result, error) {
	if e.Command == nil {
		return Result{}, nil
	}
	value, err := e.Command.apply(tx)
	var refused *fault.Error
	if err != nil && !errors.As(err, &refused) {
		return Result{}, fmt.Errorf("applying %T at index %d: %w", e.Command, e.Index, err)
	}
	return Result{Value: value, Err: err}, nil
}
