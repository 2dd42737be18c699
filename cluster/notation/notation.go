// Package notation parses values as people type and paste them: numbers, sizes, durations, commands, variables and
// addresses. Forms, the REST API, CLI flags and settings all use it.
//
// Invariants:
//   - A common variant has the same result as the clean form. Ambiguous input is an error that names the cause.
//   - State commands and stored definitions never depend on it, so its rules can change without a feature level.
package notation

import (
	"errors"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
)

// ErrSyntax is returned if there is no more specific cause. Callers describe the form that they expect.
var ErrSyntax = errors.New("invalid syntax")

// Explain returns the specific cause of a parser's error, or else expected.
func Explain(err error, expected msg.Text) msg.Text {
	if errors.Is(err, ErrSyntax) {
		return expected
	}
	return msg.OfError(err)
}

// Word processors substitute these for ASCII characters. A dash can stand for one hyphen or for two.
const (
	doubleQuotes = "“”„‟«»"
	singleQuotes = "‘’‚‛"
	hyphens      = "\u2010\u2011\u2212"
	dashes       = "\u2012\u2013\u2014\u2015"
)

// Invisible reports whether r has no width, or looks like a space without being one.
func Invisible(r rune) bool {
	return r > unicode.MaxASCII && (unicode.IsSpace(r) || unicode.Is(unicode.Cf, r))
}

// visible maps an invisible character to a space or to nothing, as for strings.Map.
func visible(r rune) rune {
	switch {
	case !Invisible(r):
		return r
	case unicode.IsSpace(r):
		return ' '
	}
	return -1
}

// straight maps a typographic quote to ASCII.
func straight(r rune) rune {
	switch {
	case strings.ContainsRune(doubleQuotes, r):
		return '"'
	case strings.ContainsRune(singleQuotes, r):
		return '\''
	}
	return r
}

func isQuote(r rune) bool { return straight(r) == '"' || straight(r) == '\'' }

func isBlank(r rune) bool { return unicode.IsSpace(r) || Invisible(r) }

// Trim removes whitespace and invisible characters around text.
func Trim(text string) string { return strings.TrimFunc(text, isBlank) }

// Clean is Trim for identifiers and numbers. It also replaces invisible characters and dashes inside the text.
func Clean(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(hyphens+dashes, r) {
			return '-'
		}
		return visible(r)
	}, Trim(text))
}

// Appearance is equal for texts that look alike, such as a name and its copy from a document.
func Appearance(text string) string { return norm.NFC.String(strings.Map(straight, Clean(text))) }

// Untypable reports whether a secret differs from what a user types who reads it. Secrets are never corrected, because
// they may be random.
func Untypable(secret string) bool {
	return !utf8.ValidString(secret) || secret != Trim(secret) || strings.ContainsFunc(secret, Invisible) ||
		!norm.NFC.IsNormalString(secret)
}

// UntypableWarning follows the source of such a secret.
const UntypableWarning = " is not UTF-8, or has invisible characters or surrounding spaces. A typed secret may not " +
	"match it."

// StartsWithDash reports whether a word processor may have replaced the hyphens of an option.
func StartsWithDash(word string) bool { return dashedOption.MatchString(word) }

var dashedOption = regexp.MustCompile(`^-?[` + dashes + `]-?\pL`)

// List splits identifiers at commas, semicolons and whitespace.
func List(text string) []string {
	return strings.FieldsFunc(Clean(text), func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// Bool parses the words that Django and Go accept for true and false.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Clean(text)) {
	case "true", "on", "ok", "y", "yes", "t", "1":
		return true, nil
	case "false", "off", "n", "no", "none", "f", "0":
		return false, nil
	}
	return false, ErrSyntax
}

var codeFence = regexp.MustCompile("(?s)^\\s*(?:```\\w*\r?\n(.*)\n```|`([^`\n]+)`)\\s*$")

// Unfence removes a Markdown code fence or code span around text from a README or chat.
func Unfence(text string) string {
	if m := codeFence.FindStringSubmatch(text); m != nil {
		return m[1] + m[2]
	}
	return text
}

var lineEndings = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Newlines converts CRLF and CR in a field's value to LF.
func Newlines(text string) string { return lineEndings.Replace(text) }
