package notation

import (
	"regexp"
	"slices"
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
	// A bar alone can be a choice between operators.
	barBetweenWords = regexp.MustCompile(`[\pL\d] +\| +[\pL\d]`)
	// bracketed is a list in JSON, Python or R.
	bracketed = regexp.MustCompile(`(?s)^(?:\[(.*[\s,].*)\]|c\((.*[\s,].*)\))$`)

	anySeparator  = regexp.MustCompile(`[,;|]`)
	cellSeparator = regexp.MustCompile(`[\t\n]`)
	barSeparator  = regexp.MustCompile(` \|(?: |$)`)
	whitespace    = regexp.MustCompile(`\s`)
)

// Choices splits a list whose items may contain spaces. Items are separated by commas, semicolons, tabs or bars if the
// list has any, and else by spaces. Quotes keep an item together; a doubled quote inside them is a literal one.
func Choices(text string) (choices []string, err error) {
	text = Trim(strings.Map(visible, text))
	if m := bracketed.FindStringSubmatch(text); m != nil && !strings.ContainsAny(outsideQuotes(m[1]+m[2]), "[]()") {
		text = m[1] + m[2]
	}
	separator, err := choiceSeparator(strings.TrimRight(outsideQuotes(text), " \t\r\n,;"))
	if err != nil {
		return nil, err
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
	for i, choice := range choices {
		if separator == whitespace && slices.Contains(choices[:i], choice) { // as in: T cell B cell
			return nil, msg.Error(msg.New("%s is listed twice. If a choice contains spaces, put it in quotes.", choice))
		}
	}
	return choices, nil
}

// outsideQuotes replaces each quoted choice with a plain word.
func outsideQuotes(text string) string { return quotedChoice.ReplaceAllString(text, "$1 x") }

func choiceSeparator(list string) (*regexp.Regexp, error) {
	words := strings.Fields(list)
	// In "a,b c,d" every choice has a comma, but "T cell,B cell" could be two choices or three.
	switch joined := count(words, innerSeparator); {
	case joined > 0 && joined < len(words):
		return nil, msg.Error("It is unclear whether commas or spaces separate the choices. Put each choice in quotes.")
	case listSeparator.MatchString(list):
		return listSeparator, nil
	case cellSeparator.MatchString(list):
		return cellSeparator, nil
	case barBetweenWords.MatchString(list):
		return barSeparator, nil
	case len(words) == 1:
		return anySeparator, nil
	}
	return whitespace, nil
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
