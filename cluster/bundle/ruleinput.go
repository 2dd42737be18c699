package bundle

import (
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

const codeExtension = `\.(?i:py|r|rmd|qmd|ipynb|html?|txt|ya?ml|toml|json|lock|jl|js)`

var (
	// typedLine has an optional list marker and priority, the file pattern, and the text.
	typedLine = regexp.MustCompile(`^(?:[-•]\s+|\d+[.)]\s+)?(?:(\d+)(?:\s*:\s*|\s+))?` +
		`(["“”„«»][^"“”«»]*["“”«»]|['‘’‚][^'‘’]*['‘’]|\S+)(?:\s+(.*))?$`)
	notAGlob     = regexp.MustCompile(`^[!^` + quotes + `]|[,;|:{}]|\\\.|\$$|^` + codeExtension + `$`)
	windowsSlash = regexp.MustCompile(`\\+([^\[\]?\\])`)
	jsonFile     = regexp.MustCompile(`(?i)(?:\.json|renv\.lock|pipfile\.lock)$`)

	withFlags   = regexp.MustCompile(`^/(.+)/([gims]{1,2})$`)
	ruleComment = regexp.MustCompile(`(?:^|\s)(?:#(?:$|[^'*!|])|//\s)`) // not the markers of R and of scripts
	secondFile  = regexp.MustCompile(`^(?i:or|and|contains|&&?|\|\|?|[-=]>|[=:,+])\s|` +
		`^[\pL\d_*./ -]*` + codeExtension + `$`)
	bareRegexp = regexp.MustCompile(`^/?\^|\.\*|\\[bsw.(]|\w\|\w`)
)

// EnteredRule rewrites a newly entered detection rule in the syntax that all releases evaluate, or explains why it
// would not match as intended. A line of a stored rule keeps its meaning.
func EnteredRule(rule string, stored ...string) (string, error) {
	known := make(map[string]bool)
	for line := range strings.Lines(notation.Newlines(strings.Join(stored, "\n"))) {
		known[strings.TrimSpace(line)] = true
	}
	var lines []string
	for line := range strings.SplitSeq(notation.Unfence(notation.Newlines(rule)), "\n") {
		text := notation.Trim(notation.Spaces(line))
		switch {
		case known[strings.TrimSpace(line)] || len(text) > maxRuleLine: // CheckRule reports the length
			lines = append(lines, line)
		case text == "" || text[0] == '#':
			lines = append(lines, text)
		default:
			rewritten, wrong := enteredLine(text)
			if wrong != "" {
				return "", errRuleLine(text, wrong)
			}
			lines = append(lines, rewritten...)
		}
	}
	rule = strings.Join(lines, "\n")
	return rule, CheckRule(rule)
}

// enteredLine returns one line for each alternative in braces.
func enteredLine(typed string) (lines []string, wrong msg.Text) {
	parts := typedLine.FindStringSubmatch(typed)
	if parts == nil || strings.HasSuffix(parts[2], ":") {
		return nil, noGlob
	}
	glob, quoted := notation.Unquote(notation.Unfence(norm.NFC.String(parts[2])))
	globs := []string{glob}
	if m := alternatives.FindStringSubmatch(glob); m != nil {
		globs = nil
		for choice := range strings.SplitSeq(m[2], ",") {
			globs = append(globs, m[1]+strings.TrimSpace(choice)+m[3])
		}
	}
	for _, glob := range globs {
		needsQuotes := notAGlob.MatchString(glob)
		if needsQuotes && !quoted {
			return nil, "Write one file pattern per line, such as app.py or *.html, and a space before the text. " +
				"Put a name with special characters in quotes."
		}
		text, wrong := enteredText(parts[3], jsonFile.MatchString(glob))
		if wrong != "" {
			return nil, wrong
		}
		line := windowsSlash.ReplaceAllString(glob, "/$1")
		if needsQuotes || strings.ContainsAny(line, " \t") || strings.HasPrefix(line, "#") ||
			strings.Trim(line, "0123456789") == "" {
			line = `"` + line + `"`
		}
		if parts[1] != "" {
			line = parts[1] + ": " + line
		}
		lines = append(lines, strings.TrimSpace(line+" "+text))
	}
	return lines, ""
}

// enteredText returns the stored form of the text to search for. In JSON, double quotes are part of the text.
func enteredText(text string, inJSON bool) (stored string, wrong msg.Text) {
	if m := withFlags.FindStringSubmatch(text); m != nil {
		if flags := strings.ReplaceAll(m[2], "g", ""); flags != "" {
			m[1] = "(?" + flags + ")" + m[1]
		}
		return "/" + m[1] + "/", ""
	}
	if text == "" || isRegexp(text) {
		return text, ""
	}
	inner, quoted := notation.Unquote(text)
	if !quoted {
		inner = notation.Unfence(text)
	}
	if inner != text && inner != "" && !(inJSON && text[0] == '"') {
		if again, wrong := enteredText(inner, inJSON); wrong == "" && again == inner && !isRegexp(inner) &&
			inner == strings.TrimSpace(inner) {
			return inner, ""
		}
		return "/" + regexp.QuoteMeta(inner) + "/", ""
	}
	switch {
	case ruleComment.MatchString(text):
		return "", "Put a comment on its own line. To search for text with #, put it in quotes."
	case secondFile.MatchString(text):
		return "", "Write one file per line, followed only by the text to search for. Put a name with spaces in " +
			"quotes, and also text that looks like a file name."
	case bareRegexp.MatchString(text):
		return "", "Put a regular expression between slashes, or literal text in quotes."
	case strings.ContainsFunc(text, notation.Typographic):
		return "", "The text has typographic quotes. Retype them, or put the text between slashes."
	}
	return text, ""
}
