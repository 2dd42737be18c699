package human

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// ValidText reports whether text is UTF-8 without NUL.
func ValidText(text string) bool { return utf8.ValidString(text) && !strings.ContainsRune(text, 0) }

// ValidJSONText is ValidText for all strings in encoded JSON. Checking decoded strings is too late: encoding/json
// silently replaces invalid UTF-8 and unpaired surrogates with U+FFFD.
func ValidJSONText(encoded []byte) bool {
	for i := 0; i < len(encoded); i++ {
		if encoded[i] != '\\' {
			continue
		}
		switch r := escapedRune(encoded[i:]); {
		case r == 0:
			return false
		case utf16.IsSurrogate(r):
			i += escapeLength
			if utf16.DecodeRune(r, escapedRune(encoded[i:])) == utf8.RuneError {
				return false
			}
		}
		i++ // the escaped character may be a backslash
	}
	return utf8.Valid(encoded)
}

const escapeLength = len(`\u0000`)

// escapedRune returns the value of the \u escape at the start of text, or -1 if there is none.
func escapedRune(text []byte) rune {
	if len(text) < escapeLength || !bytes.HasPrefix(text, []byte(`\u`)) {
		return -1
	}
	value, err := strconv.ParseUint(string(text[2:escapeLength]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(value)
}
