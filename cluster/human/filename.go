package human

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var (
	escapedByte       = regexp.MustCompile(`\\x[0-9a-fA-F]{2}`)
	startsWithEscaped = regexp.MustCompile(`^` + escapedByte.String())
)

// EscapePath turns any file name or path into printable UTF-8. It writes other bytes as \xHH, as well as spaces at
// either end and a backslash that would look like such an escape.
func EscapePath(path string) string {
	var out strings.Builder
	for i := 0; i < len(path); {
		r, size := utf8.DecodeRuneInString(path[i:])
		atEnd := i == 0 || i+size == len(path)
		if r == utf8.RuneError && size == 1 || !unicode.IsGraphic(r) || atEnd && unicode.IsSpace(r) ||
			r == '\\' && startsWithEscaped.MatchString(path[i:]) {
			for _, b := range []byte(path[i : i+size]) {
				fmt.Fprintf(&out, `\x%02x`, b)
			}
		} else {
			out.WriteRune(r)
		}
		i += size
	}
	return out.String()
}

// UnescapePath reverses EscapePath. Characters that need no escape may have one, and the others may lack it.
func UnescapePath(path string) string {
	return escapedByte.ReplaceAllStringFunc(path, func(escape string) string {
		b, _ := hex.DecodeString(escape[2:]) // the pattern admits only hexadecimal digits
		return string(b)
	})
}
