// Package msg represents translatable text as a message key with typed arguments. The key is the English format string.
//
// It renders English itself, deterministically, so commands can use it while they are applied. Other languages are in
// manager/locale. Only constants are keys: a string argument is never translated or reformatted.
package msg

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/human"
)

// Text is a translatable message. A string constant is a Text whose key is that constant; the functions of this package
// build all others. The empty Text is no message.
//
// The underlying string is an encoding (see encoding.go), which CBOR stores as it is; fmt and JSON write English.
// Converting, slicing or concatenating it is a mistake that the tests of manager/locale report.
type Text string

// Format is a message key with %s or %d for each argument, and %% for a percent sign. It must be a constant.
type Format string

// New returns a message with arguments. A Text is translated too, and an error is treated as by OfError. Any other
// argument appears as fmt.Sprint writes it, in every language.
func New(key Format, args ...any) Text {
	fields := []Text{Text(key)}
	for _, arg := range args {
		switch arg := arg.(type) {
		case Text:
			fields = append(fields, arg)
		case error:
			fields = append(fields, OfError(arg))
		default:
			fields = append(fields, Verbatim(fmt.Sprint(arg)))
		}
	}
	return encodeList(kindFormat, fields)
}

// Plural returns the singular or the plural message, with n as its only argument.
func Plural(n int, one, other Format) Text {
	if n == 1 {
		return New(one, n)
	}
	return New(other, n)
}

// Verbatim returns text that is the same in every language, such as a title or the output of another program.
func Verbatim(text string) Text { return encode(kindVerbatim, text) }

// Enum returns a value of an enumeration, such as a role. Every constant of the type T is a key.
func Enum[T ~string](value T) Text { return Stored(string(value), "") }

// OneOf returns the key that equals value, or else the value verbatim. It is Enum for identifiers without a type.
func OneOf(value string, keys ...Text) Text {
	if slices.Contains(keys, Text(value)) {
		return Text(value)
	}
	return Verbatim(value)
}

// Stored returns the message of a record or a network message that has English text, and a Text beside it if its writer
// supported that. Without a matching Text, the English is the key, so it must be Kiosc's own.
func Stored(english string, text Text) Text {
	switch {
	case text.String() == english:
		return text
	case strings.HasPrefix(english, marker):
		return Verbatim(english)
	}
	return Text(english)
}

// Key returns the English of a constant message, for a string field that is read with Stored. It marks the constant as
// a key, which needs no Text beside it.
func Key(constant Text) string { return constant.String() }

// StoredList is Stored for parallel lists.
func StoredList(english []string, texts []Text) (list []Text) {
	for i, one := range english {
		var text Text
		if i < len(texts) {
			text = texts[i]
		}
		list = append(list, Stored(one, text))
	}
	return list
}

// Join concatenates the non-empty parts, with a separator that is not translated.
func Join(separator string, parts ...Text) Text {
	parts = slices.DeleteFunc(slices.Clone(parts), func(part Text) bool { return part == "" })
	switch len(parts) {
	case 0:
		return ""
	case 1:
		return parts[0]
	}
	return encodeList(kindJoin, append([]Text{Text(separator)}, parts...))
}

// Capitalize converts the first letter to upper case after translation. The text must not start with a user's value.
func Capitalize(text Text) Text { return encode(kindCapitalize, string(text)) }

// Plain removes Markdown's links and backticks after translation, for help text that is also part of the manual.
func Plain(text Text) Text { return encode(kindPlain, string(text)) }

// Truncate applies human.Truncate to the English. If that changes it, the result is no longer translatable.
func Truncate(text Text, limit int) Text {
	english := text.String()
	if short := human.Truncate(english, limit); short != english {
		return Verbatim(short)
	}
	return text
}

// Number marks a formatted number, with or without a unit, whose separators depend on the language.
func Number(english string) Text { return encode(kindNumber, english) }

// Bytes is a size; see human.Bytes.
func Bytes[N ~int | ~int64 | ~uint64 | ~float64](n N) Text { return Number(human.Bytes(n)) }

// Duration is a length of time; see human.Took.
func Duration(d time.Duration) Text { return Number(human.Took(d)) }

// Time is a time in a layout that starts with time.DateOnly. Other languages reformat that part.
func Time(t time.Time, layout string) Text { return encode(kindTime, t.Format(layout)) }

// Moment is a time of day in a message. It is in UTC, and web pages convert it to the user's zone.
func Moment(t time.Time) Text { return Time(t.UTC(), "2006-01-02 15:04 MST") }

// String returns the English text.
func (t Text) String() string { return t.Render(English{}) }

// EncodedSize returns how many bytes the text takes in a record or a network message.
func (t Text) EncodedSize() int { return len(t) }

// Strings returns the English texts.
func Strings(texts []Text) []string {
	if texts == nil {
		return nil
	}
	english := make([]string, len(texts))
	for i, text := range texts {
		english[i] = text.String()
	}
	return english
}

// MarshalText returns the English text.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText reads verbatim text, so that no input becomes a key.
func (t *Text) UnmarshalText(text []byte) error {
	*t = Verbatim(string(text))
	return nil
}
