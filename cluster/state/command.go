package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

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

// The first byte of an encoded command is its format. The kind, one byte of flags and the CBOR body follow.
const (
	// narrowFormat has a one-byte kind. Every kind that fits uses it, so that earlier releases can decode the command.
	narrowFormat = 1
	// wideFormat has a two-byte, big-endian kind, and needs feature level 7.
	wideFormat = 2
)

// flagSkippable marks a command that a node which doesn't know its kind may pass over. Any other unknown kind stops
// the node, because going on would let its state diverge.
const flagSkippable = 1

// Restricts tells whether a command may take a right from somebody. Once such a one is confirmed, not even a power
// failure may undo it on the manager that has done so.
func Restricts(c Command) bool {
	if w, ok := c.(wrapper); ok {
		inner, _, _, _ := splitCommand(w.nested())
		return len(w.nested()) > 1 && !rowByKind[inner].is(harmless)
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
	return append(commandHeader(r.kind, flags), body...), nil
}

func commandHeader(kind Kind, flags byte) []byte {
	if kind <= math.MaxUint8 {
		return []byte{narrowFormat, byte(kind), flags}
	}
	return []byte{wideFormat, byte(kind >> 8), byte(kind), flags}
}

// splitCommand parses the header of an encoded command. On an error, the kind is 0, which no command has.
func splitCommand(raw []byte) (kind Kind, flags byte, body []byte, err error) {
	switch {
	case len(raw) < 3, raw[0] == wideFormat && len(raw) < 4:
		return 0, 0, nil, fmt.Errorf("the command is truncated (%d bytes)", len(raw))
	case raw[0] == narrowFormat:
		return Kind(raw[1]), raw[2], raw[3:], nil
	case raw[0] == wideFormat && raw[1] != 0: // managers of earlier releases could not decode a narrow kind in this format
		return Kind(binary.BigEndian.Uint16(raw[1:])), raw[3], raw[4:], nil
	}
	return 0, 0, nil, fmt.Errorf("%w (format %d, kind %d)", ErrNewer, raw[0], raw[1])
}

// Decode is the reverse of Encode. It returns nil for a command that may be passed over, and ErrNewer for any other
// that this kiosc doesn't know.
func Decode(raw []byte) (Command, error) {
	kind, flags, body, err := splitCommand(raw)
	if err != nil {
		return nil, err
	}
	r, ok := rowByKind[kind]
	if !ok {
		if flags&flagSkippable != 0 {
			return nil, nil
		}
		return nil, fmt.Errorf("%w (format %d, kind %d)", ErrNewer, raw[0], kind)
	}
	c := r.new()
	if err := store.Unmarshal(body, c); err != nil {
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
		outer, ok := c.(wrapper)
		if !ok || len(outer.nested()) == 0 {
			return err
		}
		raw = outer.nested()
	}
}

// wrapper is a command that applies another one in the same transaction.
type wrapper interface {
	// nested is the encoded command, or empty.
	nested() []byte
}

func applyNested(tx *Tx, raw []byte) (any, error) {
	if len(raw) == 0 {
		return nil, nil
	}
	c, err := Decode(raw)
	if err != nil || c == nil {
		return nil, err
	}
	return c.apply(tx)
}
