package store

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// The limits are part of the stored format: managers of all releases must accept the same values.
var (
	encMode = must(cbor.EncOptions{
		Sort:    cbor.SortCoreDeterministic,
		Time:    cbor.TimeRFC3339NanoUTC,
		TimeTag: cbor.EncTagNone,
	}.EncMode())
	decMode = must(cbor.DecOptions{MaxArrayElements: 1 << 20, MaxMapPairs: 1 << 16, MaxNestedLevels: 16}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ErrUnstorable rejects a key or a value that the store could not read back. It depends on the key and value alone, so
// all replicas reject the same writes.
var ErrUnstorable = errors.New("the value cannot be stored")

// Marshal encodes a value deterministically. It fails with ErrUnstorable if Unmarshal would reject the result: for
// invalid UTF-8, a year outside 0 to 9999, too many elements, or nesting that is too deep.
func Marshal(v any) ([]byte, error) {
	raw, err := encMode.Marshal(v)
	if err == nil && v != nil {
		// The encoder does not enforce the decoder's limits. Decoding is the only check that cannot drift from them.
		err = Unmarshal(raw, reflect.New(reflect.TypeOf(v)).Interface())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnstorable, err)
	}
	return raw, nil
}

// Unmarshal is the reverse of Marshal.
func Unmarshal(raw []byte, v any) error { return decMode.Unmarshal(raw, v) }

// ExceedsLimits reports whether Unmarshal failed on a value that an encoder without Marshal's check can produce, as
// opposed to damaged bytes.
func ExceedsLimits(err error) bool {
	return errors.As(err, new(*cbor.SemanticError)) || errors.As(err, new(*cbor.MaxArrayElementsError)) ||
		errors.As(err, new(*cbor.MaxMapPairsError)) || errors.As(err, new(*cbor.MaxNestedLevelError))
}
