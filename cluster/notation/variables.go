package notation

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/msg"
)

// Dialect selects how the value of a variable is read.
type Dialect func(text string) (value, rest string, problem msg.Text)

// Variable is a line of the form NAME=value.
type Variable struct {
	Line        int
	Name, Value string // both empty if the line is no assignment
	// Written is the text before the equals sign, or the whole line if it has none.
	Written string
	// Problem says why the line is invalid or ambiguous. It never quotes the value, which may be a secret.
	Problem msg.Text
}

var (
	// A name may follow the keyword of a shell or Dockerfile, or the dash of a Compose list.
	variableName = regexp.MustCompile(`^(?i:(?:export|set|env|-)\s+|\$env:)?([\pL\d_][\pL\d_.:/-]*)$`)
	// innerAssignment in a value shows that a later quote has closed an unclosed one. Base64 has no underscores.
	innerAssignment = regexp.MustCompile(`\n\s*(?:export +)?[A-Z][A-Z\d]*_[A-Z\d_]+ *=`)
	inlineComment   = regexp.MustCompile(`\s#`)
	// Shells and Dockerfiles continue with another variable here, but Docker's --env-file does not.
	nextAssignment = regexp.MustCompile(`\s(?:[A-Z][A-Z\d_]*=|\\$)`)
)

const unclosedQuote msg.Text = "A quote is not closed."

// Assignment splits one NAME=value argument. The value is literal, because the shell has already removed its quotes.
func Assignment(text string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(text, "=")
	if name = Trim(name); variableName.MatchString(name) {
		name = variableName.FindStringSubmatch(name)[1]
	}
	return name, value, ok && name != ""
}

// Variables parses lines of the form NAME=value. It skips only empty lines and comments.
func Variables(text string, dialect Dialect) (all []Variable) {
	text = Newlines(text)
	for number := 1; text != ""; {
		line, rest, _ := strings.Cut(text, "\n")
		if start := Trim(line); start != "" && start[0] != '#' && start[0] != ';' {
			written, _, assigned := strings.Cut(line, "=")
			v := Variable{Line: number, Written: strings.Trim(written, " \t"), Problem: "Write it as NAME=value."}
			if m := variableName.FindStringSubmatch(Clean(written)); assigned && m != nil {
				v.Name = m[1]
				v.Value, rest, v.Problem = dialect(text[len(written)+1:])
			}
			all = append(all, v)
		}
		number += strings.Count(text[:len(text)-len(rest)], "\n")
		text = rest
	}
	return all
}

// Dotenv is the dialect of pasted text. It accepts what shells, Docker and dotenv libraries agree on, keeps the
// backslashes of Windows paths, and expands no variables.
func Dotenv(text string) (value, rest string, problem msg.Text) {
	line, rest, _ := strings.Cut(text, "\n")
	value = Trim(line)
	first, size := utf8.DecodeRuneInString(value)
	switch {
	case isQuote(first):
		return dotenvQuoted(text[strings.IndexRune(text, first)+size:], first)
	case strings.HasPrefix(value, pemBegin) && !strings.Contains(value, pemEnd):
		return dotenvPEM(value, rest)
	case inlineComment.MatchString(line):
		return value, rest, "The # could start a comment. Put the value in quotes, or remove the comment."
	}
	if value, problem = asTyped(value); nextAssignment.MatchString(value) {
		problem = "Another variable seems to follow. Write one variable per line, or put the value in quotes."
	}
	return value, rest, problem
}

// asTyped undoes what a word processor has done to a value outside straight quotes.
func asTyped(text string) (value string, problem msg.Text) {
	value = strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Join_Control, r) { // part of an emoji or of Persian text
			return r
		}
		return visible(r)
	}, text)
	if slices.ContainsFunc(strings.Fields(value), StartsWithDash) {
		problem = msg.OfError(errDash)
	}
	return value, problem
}

const pemBegin, pemEnd = "-----BEGIN ", "-----END "

// dotenvPEM reads the remaining lines of an unquoted key or certificate chain.
func dotenvPEM(first, text string) (value, rest string, problem msg.Text) {
	lines := []string{first}
	for line := range strings.Lines(text) {
		lines, text = append(lines, Trim(line)), text[len(line):]
		if strings.Contains(line, pemEnd) && !strings.HasPrefix(text, pemBegin) {
			return strings.Join(lines, "\n"), text, ""
		}
	}
	return "", "", "The key or certificate has no END line."
}

func dotenvQuoted(text string, opening rune) (value, rest string, problem msg.Text) {
	var out strings.Builder
	escaped := false
	for i, r := range text {
		switch {
		case escaped:
			switch escaped = false; {
			case r == 'n' && strings.HasPrefix(text, pemBegin):
				r = '\n'
			case r == 'n':
				problem = `The \n could be a line break. Use a real line break, or single quotes to keep it.`
			case r == '\n':
				continue
			case !strings.ContainsRune(escapable, r):
				out.WriteByte('\\')
			}
		case r == '\\' && straight(opening) == '"':
			escaped = true
			continue
		case r == opening || opening != straight(opening) && straight(r) == straight(opening):
			after, rest, _ := strings.Cut(text[i+utf8.RuneLen(r):], "\n")
			if after = Trim(after); after != "" && after != ";" && after[0] != '#' {
				problem = "A quote is not closed, or text follows the closing quote."
			}
			if problem == "" && opening != straight(opening) {
				value, problem = asTyped(out.String())
				return value, rest, problem
			}
			return out.String(), rest, problem
		}
		out.WriteRune(r)
	}
	return "", "", unclosedQuote
}

// escapable characters lose the backslash before them in double quotes.
const escapable = "\"\\`$\n"

// Systemd is the dialect of EnvironmentFile=. Quotes count only at the start of a value, and backslashes escape.
func Systemd(text string) (value, rest string, problem msg.Text) {
	var out strings.Builder
	quote, bare := byte(0), false // bare: unquoted text has begun
	kept, i := 0, 0               // kept: the length of out without trailing whitespace
	for ; i < len(text) && (quote != 0 || text[i] != '\n'); i++ {
		switch c := text[i]; {
		case c == '\\' && quote != '\'' && i+1 < len(text):
			i++
			if quote == '"' && !strings.ContainsRune(escapable, rune(text[i])) {
				out.WriteByte(c)
			}
			if text[i] != '\n' {
				out.WriteByte(text[i])
			}
			bare = bare || quote == 0
		case c == quote:
			quote = 0
		case quote == 0 && !bare && (c == '\'' || c == '"'):
			quote = c
		case quote == 0 && (c == ' ' || c == '\t'):
			if bare {
				out.WriteByte(c)
			}
			continue
		default:
			out.WriteByte(c)
			bare = bare || quote == 0
		}
		kept = out.Len()
	}
	switch {
	case quote != 0:
		problem = unclosedQuote
	case innerAssignment.MatchString(text[:i]):
		problem = "An unclosed quote or a final backslash makes the next variable part of this value."
	default:
		return out.String()[:kept], text[i:], ""
	}
	_, rest, _ = strings.Cut(text, "\n") // so that the following lines are checked too
	return "", rest, problem
}
