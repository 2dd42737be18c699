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

// ErrUnstorable rejects a command with a value that the store cannot represent. Input validation should have rejected
// the value earlier, with the name of its field.
var ErrUnstorable = fault.New(fault.Invalid, "The change was not saved because it contains invalid text, a date out "+
	"of range, or a value that is too large. Correct the input and try again.")

// unstorable keeps the cause for logs.
func unstorable(cause error) error { return fmt.Errorf("%w (%v)", ErrUnstorable, cause) }

// errPoison marks a command that is intact, but was encoded with a value that the decoder rejects.
var errPoison = errors.New("a value exceeds the decoder's limits")

// Encode returns a command's bytes for the Raft log: format, kind, flags, then CBOR. It fails with ErrUnstorable if
// Decode would reject them.
func Encode(c Command) ([]byte, error) {
	r, ok := rowOf(c)
	if !ok {
		return nil, fmt.Errorf("command %T is not in the table", c)
	}
	body, err := store.Marshal(c)
	if err != nil {
		return nil, unstorable(fmt.Errorf("encoding %T: %w", c, err))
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
		return nil, fmt.Errorf("the command is truncated (%d bytes)", len(raw))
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
		if store.ExceedsLimits(err) {
			err = fmt.Errorf("%w: %w", errPoison, err)
		}
		return nil, fmt.Errorf("decoding %T: %w", c, err)
	}
	return c, nil
}

// Check returns an error unless an encoded command decodes, including the commands nested in it.
func Check(raw []byte) error {
	for {
		c, err := Decode(raw)
		outer, ok := c.(*Recorded)
		if !ok || len(outer.Command) == 0 {
			return err
		}
		raw = outer.Command
	}
}
