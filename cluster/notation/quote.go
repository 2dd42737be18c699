package notation

import (
	"strings"
	"unicode/utf8"
)

// Unquote removes a pair of straight or typographic quotes that encloses all of a text.
func Unquote(text string) (inner string, ok bool) {
	first, start := utf8.DecodeRuneInString(text)
	last, end := utf8.DecodeLastRuneInString(text[start:])
	closes := func(r rune) bool { return straight(r) == straight(first) }
	if !isQuote(first) || !closes(last) || strings.ContainsFunc(text[start:len(text)-end], closes) {
		return text, false
	}
	return text[start : len(text)-end], true
}

// Typographic reports whether r is a quote that word processors substitute for a straight one.
func Typographic(r rune) bool { return straight(r) != r }

// Spaces replaces invisible characters with an ordinary space or with nothing.
func Spaces(text string) string { return strings.Map(visible, text) }
