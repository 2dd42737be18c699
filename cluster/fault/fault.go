// Package fault has the errors that are answers for people: a code that programs go by, and sentences that say what is
// wrong and what to do. Every layer returns them as they are; pages, the REST API and the command line show them.
//
// An error without a code is a fault of Kiosc's own: people see one general sentence, the log has the cause. A message
// never holds a secret or an internal cause.
package fault

import (
	"errors"

	"kiosc/cluster/msg"
)

// Code says what kind of error a person or a program met.
type Code string

const (
	Invalid         Code = "invalid"         // the input breaks a rule; Fields says where
	NotFound        Code = "not_found"       // no such object, or none that this user may know of
	Conflict        Code = "conflict"        // the object's state or a name in use forbids it
	Unauthenticated Code = "unauthenticated" // nobody is logged in, or the credentials are wrong
	Forbidden       Code = "forbidden"       // logged in, the object is known, the right is missing
	TooMany         Code = "too_many"        // a bound is reached; trying again later helps
	NoRoom          Code = "no_room"         // the managers' disks have too little room for this
	Unavailable     Code = "unavailable"     // no leader, no quorum or no Docker host; trying again later helps
	Internal        Code = "internal"        // a fault of Kiosc
)

// Error is an answer for people. Message is a whole sentence that says what is wrong and, where there is a remedy,
// what to do.
type Error struct {
	Code    Code
	Message msg.Text
	Fields  Fields
}

func (e *Error) Error() string { return e.Message.String() }

// Text returns the message for msg.OfError.
func (e *Error) Text() msg.Text { return e.Message }

// Sentence is what the error says of its first field, or else its message, for people who see no form.
func (e *Error) Sentence() msg.Text {
	first := ""
	for field, texts := range e.Fields {
		if len(texts) > 0 && (first == "" || field < first) {
			first = field
		}
	}
	if first == "" {
		return e.Message
	}
	return e.Fields[first][0]
}

// New makes an Error without messages for fields.
func New(code Code, message msg.Text) *Error { return &Error{Code: code, Message: message} }

// CodeOf returns the code of the first Error in err's chain, Internal where there is none, "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	return Internal
}

// Fields has what is wrong with what was entered, by the name of the field.
type Fields map[string][]msg.Text

// CorrectFields is the message of an error that says the rest by its Fields.
const CorrectFields = "Correct the highlighted fields."

// Field is an error of what was entered in one field.
func Field(name string, text msg.Text) error { return Fields{name: {text}}.Err() }

// Add notes one more thing that is wrong with a field.
func (f Fields) Add(name string, text msg.Text) {
	if len(f[name]) < maxPerField {
		f[name] = append(f[name], text)
	}
}

// maxPerField limits the messages per field: a list can have an error in each of 100,000 entries, and every message is
// translated and shown.
const maxPerField = 20

// Err is nil where nothing was wrong, and else an Invalid error.
func (f Fields) Err() error {
	if len(f) == 0 {
		return nil
	}
	return &Error{Code: Invalid, Message: CorrectFields, Fields: f}
}
