package bundle

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

type rule struct {
	// line is the text that the rule comes from.
	line, pattern     string
	anchored, dirOnly bool
	// folded is set if the pattern is compared with the folded name.
	folded bool
	reason msg.Text // empty if the rule is negated
}

// newRule takes a pattern in Git's syntax, without the mark of a negation.
func newRule(reason msg.Text, line string) rule {
	r := rule{line: line, reason: reason}
	line, r.dirOnly = strings.CutSuffix(line, "/")
	r.anchored = strings.Contains(line, "/")
	line = strings.TrimPrefix(strings.TrimPrefix(line, "./"), "/")
	if parent, ok := strings.CutSuffix(line, "/**"); ok { // as in Git, it does not match the folder itself
		line = parent + "/**/*"
	}
	r.pattern = escapeBraces.Replace(withPOSIXClass.ReplaceAllStringFunc(line, posixClasses.Replace))
	return r
}

func rulesOf(reason msg.Text, lines ...string) (rules []rule) {
	for _, line := range lines {
		rules = append(rules, newRule(reason, line))
	}
	return rules
}

var (
	escapeBraces   = strings.NewReplacer(`\\`, `\\`, `\{`, `\{`, `\}`, `\}`, "{", `\{`, "}", `\}`)
	escapeBrackets = strings.NewReplacer("[", `\[`, "]", `\]`)
	withPOSIXClass = regexp.MustCompile(`\[(?:[^\[\]]*\[:\w+:\])+[^\[\]]*\]`)
	posixClasses   = strings.NewReplacer("[:digit:]", "0-9", "[:alpha:]", "a-zA-Z", "[:alnum:]", "a-zA-Z0-9",
		"[:upper:]", "A-Z", "[:lower:]", "a-z", "[:xdigit:]", "0-9a-fA-F", "[:space:]", " \t", "[:blank:]", " \t",
		"[:punct:]", ":-@!-.\\[-`{-~", "[:graph:]", "0-~!-.", "[:print:]", " -.0-~", "[:cntrl:]", "\x01-\x1f")
	upperCaseClass = regexp.MustCompile(`(?:^|[^\\])\[[^\]]*\p{Lu}`)
)

// fold is equal for names that differ only in case, in their Unicode form, or in characters that look alike.
func fold(name string) string {
	if isASCII(name) {
		return strings.ToLower(name)
	}
	return strings.ToLower(notation.Appearance(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
			return -1
		}
		return r
	}, norm.NFKC.String(name))))
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// skipRules returns a rule for each thing that a line can mean. A pattern that matches nothing would publish what it
// should hide, whereas a file that is skipped by mistake is reported. Negations get no such benefit.
func skipRules(line string) (rules []rule) {
	seen := make(map[rule]bool)
	add := func(r rule) {
		if r.line = ""; !seen[r] && r.pattern != "" {
			seen[r], r.line = true, notation.Trim(line)
			rules = append(rules, r)
		}
	}
	for _, text := range readings(line) {
		exact, loose := newRule(Ignored, text), newRule(Ignored, fold(text))
		loose.folded = true
		if !isASCII(text) || strings.ContainsAny(text, `?[\ `) { // otherwise, the folded rule covers it
			add(exact)
		}
		if !upperCaseClass.MatchString(exact.pattern) { // [A-Z] asks for the case
			add(loose)
		}
	}
	return rules
}

// readings returns the patterns that a line can stand for.
func readings(line string) (patterns []string) {
	patterns = []string{gitPattern(line)}
	line = notation.Trim(line)
	for _, text := range append([]string{line}, namesIn(line)...) {
		windows := strings.ReplaceAll(text, `\`, "/")
		for strings.Contains(windows, "//") {
			windows = strings.ReplaceAll(windows, "//", "/")
		}
		patterns = append(patterns, withSlashes(text), windows, escapeBrackets.Replace(windows))
	}
	return patterns
}

// gitPattern keeps the leading spaces, and a trailing one that is escaped.
func gitPattern(line string) string {
	trimmed := strings.TrimRight(line, " ")
	if strings.HasSuffix(trimmed, `\`) && trimmed != line {
		return trimmed + " "
	}
	return trimmed
}

// withSlashes reads a Windows path as such. Git's escapes of special characters remain.
func withSlashes(line string) string {
	out := []byte(line)
	for i, c := range out {
		if c == '\\' && (i+1 == len(out) || !strings.ContainsRune(`#! []?`, rune(out[i+1]))) {
			out[i] = '/'
		}
	}
	return string(out)
}

const quotes = "\"'`“”„‟«»‘’‚‛"

var (
	decoration   = regexp.MustCompile(`^(?:[-*+]\s+|\d+[.)]\s+|[•◦▪]\s*)|\s+(?:#|//).*$`)
	listed       = regexp.MustCompile(`[,;]\s+|\t`)
	quotedOrWord = regexp.MustCompile(`"[^"]+"|'[^']+'|[^\s,;]+`)
	fileLike     = regexp.MustCompile(`\.\w+$|\w[/\\]$`)
	alternatives = regexp.MustCompile(`^([^{}]*)\{([^{}]*,[^{}]*)\}([^{}]*)$`)
)

// namesIn returns what a line names if it was written as in a shell, a document or a spreadsheet.
func namesIn(line string) (names []string) {
	if raw, err := charmap.Windows1252.NewEncoder().String(line); err == nil && raw != line && utf8.ValidString(raw) {
		names = append(names, norm.NFC.String(raw)) // an editor has opened UTF-8 as Windows-1252
	}
	line = decoration.ReplaceAllString(line, "")
	unquoted := func(text string) string {
		return strings.TrimRight(strings.TrimLeft(text, quotes+" \t"), quotes+" \t,;")
	}
	names = append(names, unquoted(line))
	if m := alternatives.FindStringSubmatch(unquoted(line)); m != nil {
		for choice := range strings.SplitSeq(m[2], ",") {
			names = append(names, m[1]+strings.TrimSpace(choice)+m[3])
		}
	}
	// Names contain spaces and commas too, as in "old index.html" and in Python's "*.py,cover".
	words := quotedOrWord.FindAllString(line, -1)
	if slices.ContainsFunc(words, func(word string) bool { return !fileLike.MatchString(unquoted(word)) }) {
		words = listed.Split(line, -1)
	}
	for _, word := range words {
		names = append(names, unquoted(word))
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.Trim(name, `*?./\ `) == "" })
}

var nonASCII = regexp.MustCompile(`\*?[^\x00-\x7f]+\*?`)
