package msg

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Renderer writes the elements of a Text in one language.
type Renderer interface {
	// Key renders a message without arguments, in which a percent sign has no special meaning.
	Key(key string) string
	// Format renders a message whose arguments are already rendered.
	Format(key string, args []string) string
	Number(english string) string
	Time(english string) string
	Verbatim(text string) string
}

// A Text can come from a cookie or another node. These limits keep the work proportional to its length.
const (
	maxDepth     = 64
	maxSeparator = 8
)

// malformed replaces an element that cannot be decoded.
const malformed = "\uFFFD"

var markdownLink = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

// Render returns the text in the renderer's language.
func (t Text) Render(r Renderer) string { return t.render(r, 0) }

func (t Text) render(r Renderer, depth int) string {
	encoded, ok := strings.CutPrefix(string(t), marker)
	if !ok {
		return r.Key(string(t))
	}
	if encoded == "" || depth > maxDepth {
		return malformed
	}
	kind, body := encoded[0], encoded[1:]
	switch kind {
	case kindVerbatim:
		return r.Verbatim(body)
	case kindNumber:
		return r.Number(body)
	case kindTime:
		return r.Time(body)
	case kindCapitalize:
		text := Text(body).render(r, depth+1)
		_, size := utf8.DecodeRuneInString(text)
		return strings.ToUpper(text[:size]) + text[size:]
	case kindPlain:
		return strings.ReplaceAll(markdownLink.ReplaceAllString(Text(body).render(r, depth+1), "$1"), "`", "")
	}
	fields := decodeList(body)
	if len(fields) == 0 {
		return malformed
	}
	head, parts := string(fields[0]), make([]string, len(fields)-1)
	for i, field := range fields[1:] {
		parts[i] = field.render(r, depth+1)
	}
	switch {
	case kind == kindFormat:
		return r.Format(head, parts)
	case kind == kindJoin && len(head) <= maxSeparator:
		return strings.Join(parts, head)
	}
	return malformed
}

// English is the Renderer for English, and the fallback of other languages.
type English struct{}

func (English) Key(key string) string        { return key }
func (English) Number(english string) string { return english }
func (English) Time(english string) string   { return english }
func (English) Verbatim(text string) string  { return text }

// Format replaces each verb with the next argument. Unlike fmt, it has no widths or indexes, with which a forged key
// could produce huge output.
func (English) Format(key string, args []string) string {
	var out strings.Builder
	for {
		before, rest, _ := strings.Cut(key, "%")
		out.WriteString(before)
		switch {
		case rest == "":
			return out.String()
		case rest[0] == '%':
			out.WriteByte('%')
		case len(args) == 0:
			out.WriteString(malformed)
		default:
			out.WriteString(args[0])
			args = args[1:]
		}
		key = rest[1:]
	}
}
