package notation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// JSON restores JSON that a word processor has changed. Strings in straight quotes are kept as they are. If the result
// is not valid, JSON returns the original, so that errors refer to it.
func JSON(text string) string {
	if json.Valid([]byte(text)) || !utf8.ValidString(text) {
		return text
	}
	var opening rune // of the current string
	escaped := false
	restored := strings.Map(func(original rune) rune {
		r := original
		if opening != '"' {
			r = visible(straight(r))
		}
		switch {
		case escaped || r == '\\':
			escaped = !escaped
		case r == '"' && opening == 0:
			opening = original
		case r == '"':
			opening = 0
		}
		return r
	}, Unfence(text))
	if json.Valid([]byte(restored)) {
		return restored
	}
	return text
}

var yamlKey = regexp.MustCompile(`^(?:\s|#.*\n)*(?:---|[\w-]+:)\s`)

// JSONHint returns the line and likely cause of a syntax error, to append to a message. It never quotes the text.
func JSONHint(text []byte, err error) string {
	if len(bytes.TrimSpace(text)) == 0 {
		return " (the text is empty)"
	}
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok || syntax.Offset < 1 || syntax.Offset > int64(len(text)) {
		return ""
	}
	if yamlKey.Match(text) {
		return " (YAML is not supported; convert it to JSON)"
	}
	before := text[:syntax.Offset-1]
	var cause string
	switch r, _ := utf8.DecodeRune(text[len(before):]); {
	case bytes.HasSuffix(before, []byte(`\`)):
		cause = "a backslash must be doubled"
	case isQuote(r) && r != '"':
		cause = "JSON needs straight double quotes"
	case Invisible(r):
		cause = fmt.Sprintf("remove the invisible character %U", r)
	case r == '`':
		cause = "remove the Markdown code fence"
	case r == 'N' || r == 'I' || r == 'T' || r == 'F':
		cause = "JSON has true, false and null in lower case, and no NaN or Infinity"
	case r == '/' || r == '#':
		cause = "JSON allows no comments"
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		cause = "JSON allows no comma before a closing bracket"
	default:
		return ""
	}
	return fmt.Sprintf(" (line %d: %s)", bytes.Count(before, []byte("\n"))+1, cause)
}
