package proxy

import (
	"iter"
	"net/textproto"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// field is a line of a head: its name in canonical form, and its value, which has no control characters but tabs.
type field struct{ name, value string }

// fields are those of a head, in their order.
type fields []field

// parseFields reads the lines of a head, up to and with the empty one.
func parseFields(text string) (fields, error) {
	all := make(fields, 0, strings.Count(text, "\n"))
	for text != "\r\n" {
		line, rest, err := cutLine(text)
		if err != nil {
			return nil, err
		}
		one, err := parseField(line)
		if err != nil {
			return nil, err
		}
		all, text = append(all, one), rest
	}
	return all, nil
}

// parseField reads a line of a head or of trailers.
func parseField(line string) (field, error) {
	name, value, ok := strings.Cut(line, ":")
	if !ok || !isToken(name) {
		// Covers folded lines and spaces before the colon as well.
		return field{}, malformed("a header name is invalid")
	}
	if !httpguts.ValidHeaderFieldValue(value) {
		return field{}, malformed("a header contains a control character")
	}
	return field{textproto.CanonicalMIMEHeaderKey(name), trim(value)}, nil
}

// isToken tells whether a text is what names of fields and methods are (RFC 9110, section 5.6.2).
func isToken(s string) bool { return httpguts.ValidHeaderFieldName(s) }

// trim takes the spaces off that may stand around a value.
func trim(s string) string {
	for s != "" && (s[0] == ' ' || s[0] == '\t') {
		s = s[1:]
	}
	for s != "" && (s[len(s)-1] == ' ' || s[len(s)-1] == '\t') {
		s = s[:len(s)-1]
	}
	return s
}

// inOneLine replaces what would end a field early for a lenient reader.
var inOneLine = strings.NewReplacer("\r", " ", "\n", " ", "\x00", " ")

func (f field) appendTo(b []byte) []byte {
	return append(append(append(append(b, f.name...), ": "...), f.value...), "\r\n"...)
}

// get returns the first value of a name; empty where there is none.
func (f fields) get(name string) string {
	for i := range f {
		if f[i].name == name {
			return f[i].value
		}
	}
	return ""
}

// values are all those of a name.
func (f fields) values(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range f {
			if f[i].name == name && !yield(f[i].value) {
				return
			}
		}
	}
}

// list is what all fields of a name say together.
func (f fields) list(name string) string { return strings.Join(slices.Collect(f.values(name)), ",") }

// take removes a name, and returns its last value and how many there were.
func (f *fields) take(name string) (value string, n int) {
	for i := 0; i < len(*f); {
		if (*f)[i].name != name {
			i++
			continue
		}
		value = (*f)[i].value
		*f = slices.Delete(*f, i, i+1)
		n++
	}
	return value, n
}

// without returns a copy that lacks some names.
func (f fields) without(names ...string) fields {
	return slices.DeleteFunc(slices.Clone(f), func(one field) bool { return slices.Contains(names, one.name) })
}

// hasToken looks for a word in a comma-separated field.
func (f fields) hasToken(name, token string) bool {
	for value := range f.values(name) {
		for part := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(trim(part), token) {
				return true
			}
		}
	}
	return false
}
