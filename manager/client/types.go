package client

import (
	"encoding/json"
	"slices"
	"time"
)

// Time is a timestamp in the format of the original Kiosc: UTC with six decimal places.
type Time struct{ time.Time }

// String returns the timestamp as the API formats it.
func (t Time) String() string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) { return json.Marshal(t.String()) }

// Optional is a request field that is sent only if it is set, even to a zero value. Create one with Set.
type Optional[T any] struct {
	Value T
	IsSet bool
	// mismatch is decoded JSON that T cannot represent.
	mismatch json.RawMessage
}

// Set returns a field that is sent with the value.
func Set[T any](value T) Optional[T] { return Optional[T]{Value: value, IsSet: true} }

// IsZero reports whether the field is omitted.
func (o Optional[T]) IsZero() bool { return !o.IsSet }

// MarshalJSON implements json.Marshaler.
func (o Optional[T]) MarshalJSON() ([]byte, error) {
	if o.mismatch != nil {
		return o.mismatch, nil
	}
	return json.Marshal(o.Value)
}

// UnmarshalJSON reads a field of a request that a user wrote. Null and values of another type are sent unchanged: the
// manager accepts some of them, such as "80" for a number, and reports all invalid fields together.
func (o *Optional[T]) UnmarshalJSON(data []byte) error {
	*o = Optional[T]{IsSet: true}
	if string(data) == "null" || json.Unmarshal(data, &o.Value) != nil {
		o.mismatch = slices.Clone(data)
	}
	return nil
}

// Page is a page of a list.
type Page[T any] struct {
	Count    int     `json:"count"` // of all pages
	Next     *string `json:"next"`  // URL; nil on the last page
	Previous *string `json:"previous"`
	Results  []T     `json:"results"`
}

// Message confirms a request.
type Message struct {
	Message string `json:"message"`
}

// Detail is the body of most error responses, and of some confirmations.
type Detail struct {
	Detail string `json:"detail"`
}
