package human

import "strings"

// Sanitize replaces invalid UTF-8 and NUL with U+FFFD, for text from another system that nobody can be asked to
// correct. Different inputs can have the same result, so it must not be used on identifiers.
func Sanitize(text string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}
