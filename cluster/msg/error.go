package msg

import (
	"errors"
	"strings"
)

// Error returns an error whose message is translatable, and that wraps the causes.
func Error(text Text, causes ...error) error { return &textError{text, causes} }

type textError struct {
	text   Text
	causes []error
}

func (e *textError) Error() string   { return e.text.String() }
func (e *textError) Text() Text      { return e.text }
func (e *textError) Unwrap() []error { return e.causes }

// OfError returns err.Error() as a Text. If an error in the chain has a Text method, its part of the message is
// translatable. The rest is verbatim.
func OfError(err error) Text {
	var inner interface{ Text() Text }
	if errors.As(err, &inner) {
		if before, after, found := strings.Cut(err.Error(), inner.Text().String()); found {
			return Join("", Verbatim(before), inner.Text(), Verbatim(after))
		}
	}
	return Verbatim(err.Error())
}
