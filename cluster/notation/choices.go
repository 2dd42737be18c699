package notation

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/msg"
)

var (
	// A quote opens only at the start of a choice, so that 5'UTR needs no escape.
	quotedChoice = regexp.MustCompile(`(^|[\s,;])(?:"((?:[^"]|"")*)"|'([^']*)'|` +
		`[` + doubleQuotes + `]([^` + doubleQuotes + `]*)[` + doubleQuotes + `]|` +
		`[` + singleQuotes + `]([^` + singleQuotes + `]*)[` + singleQuotes + `])`)
	listSeparator  = regexp.MustCompile(`[,;](?:\s|$)`)
	innerSeparator = regexp.MustCompile(`\D[,;].|[,;]\D`)
)

// Choices splits a list whose items may contain spaces. Items are separated by commas or semicolons if the list has
// any, and else by spaces. Quotes keep an item together; a doubled quote inside them is a literal one.
func Choices(text string) (choices []string, err error) {
	text = Trim(strings.Map(visible, text))
	outside := quotedChoice.ReplaceAllString(text, "$1 x")
	words := strings.Fields(outside)
	separator := listSeparator
	switch {
	case listSeparator.MatchString(outside):
	case len(words) == 1:
		separator = regexp.MustCompile(`[,;]`)
	default:
		separator = regexp.MustCompile(`\s`)
	}
	// In "a,b c,d" every choice has a comma, but "T cell,B cell" could be two choices or three.
	if joined := count(words, innerSeparator); joined > 0 && joined < len(words) {
		return nil, msg.Error("It is unclear whether commas or spaces separate the choices. Put each choice in quotes.")
	}
	for text != "" {
		before, quoted, rest := text, "", ""
		if at := quotedChoice.FindStringIndex(text); at != nil {
			m := quotedChoice.FindStringSubmatch(text)
			before, rest = text[:at[0]], text[at[1]:]
			quoted = strings.ReplaceAll(m[2], `""`, `"`) + m[3] + m[4] + m[5]
		}
		for _, item := range separator.Split(before, -1) {
			item = strings.Trim(item, " \t\r\n,;")
			if first, _ := utf8.DecodeRuneInString(item); straight(first) == '"' {
				return nil, errChoiceQuote
			} else if item != "" {
				choices = append(choices, item)
			}
		}
		if rest != "" && !strings.ContainsAny(rest[:1], " \t\r\n,;") {
			return nil, errChoiceQuote
		}
		if text = rest; Trim(quoted) != "" {
			choices = append(choices, Trim(quoted))
		}
	}
	return choices, nil
}

var errChoiceQuote = msg.Error("A quote is not closed at the end of its choice.")

func count(words []string, pattern *regexp.Regexp) (n int) {
	for _, word := range words {
		if pattern.MatchString(word) {
			n++
		}
	}
	return n
}
