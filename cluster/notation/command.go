package notation

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/msg"
)

var (
	// execForm matches a list of arguments, but not the shell's [ command.
	execForm = regexp.MustCompile(`^(?:(?:CMD|ENTRYPOINT|command:|entrypoint:)\s*)?` +
		`\[(?:\s*\]$|["']|\s*"[^"]*"\s*[,\]]|\s*[^\s,\]]+,\s)`)
	// continuation ends a line in sh, cmd or PowerShell.
	continuation = regexp.MustCompile("^[\\\\^`][\\t\\pZ\\p{Cf}]*\n")
	shortOption  = regexp.MustCompile(`^\x{2013}[A-Za-z](?:$|[\s\pZ])`)
	plainWord    = regexp.MustCompile(`^[\w@%+=:,./{}-]+$`)
)

// Command rewrites a command in POSIX shell syntax, the form in which it is stored. It accepts a JSON array as in a
// Dockerfile, and undoes the substitutions of word processors outside straight quotes.
func Command(text string) (string, error) {
	text = Trim(strings.TrimPrefix(Trim(Unfence(Newlines(text))), "$ ")) // a shell's prompt
	if execForm.MatchString(strings.Map(straight, Clean(text))) {
		return fromArray(text[strings.IndexByte(text, '['):])
	}
	s := commandScanner{rest: text, last: ' '}
	for s.rest != "" {
		if err := s.next(); err != nil {
			return "", err
		}
	}
	switch {
	case s.opening != 0 && strings.ContainsAny(text, doubleQuotes+singleQuotes):
		return "", msg.Error("A quote is not closed, and the command has typographic quotes. Use straight quotes.")
	case s.opening != 0:
		return "", msg.Error("The command has an unclosed quote.")
	case s.spacesReplaced: // then those in quotes have been replaced too
		return strings.ReplaceAll(s.out.String(), "\u00a0", " "), nil
	}
	return s.out.String(), nil
}

func fromArray(text string) (string, error) {
	invalid := msg.Error(`A list of arguments must be a JSON array of strings, such as ["R", "-e", "run()"].`)
	var items []json.RawMessage
	if json.Unmarshal([]byte(JSON(strings.ReplaceAll(text, "\\\n", "\n"))), &items) != nil {
		return "", invalid
	}
	words := make([]string, len(items))
	for i, item := range items {
		word := string(item)
		if !decimal.MatchString(word) && (item[0] != '"' || json.Unmarshal(item, &word) != nil) {
			return "", invalid
		}
		if first, _ := utf8.DecodeRuneInString(word); strings.ContainsRune(dashes, first) &&
			!json.Valid([]byte(text)) {
			return "", errDash
		}
		if words[i] = word; !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " "), nil
}

var errDash = msg.Error("An argument starts with a typographic dash, which could be - or --. Retype it, or put it " +
	"in straight quotes to keep it.")

type commandScanner struct {
	rest           string
	out            strings.Builder
	last           rune // the last character written
	opening        rune // the open quote as it was entered, or 0
	spacesReplaced bool // a no-break space separated arguments
}

func (s *commandScanner) take() rune {
	r, size := utf8.DecodeRuneInString(s.rest)
	s.rest = s.rest[size:]
	return r
}

func (s *commandScanner) next() (err error) {
	if s.opening == 0 && (s.rest[0] == '\\' || unicode.IsSpace(s.last)) {
		if m := continuation.FindString(s.rest); m != "" {
			s.out.WriteString("\\\n")
			s.rest = s.rest[len(m):]
			return nil
		}
	}
	original := s.take()
	r := original
	if r == '…' && s.opening > unicode.MaxASCII { // as in R's function(...)
		s.out.WriteString("..")
		r = '.'
	}
	if s.opening != '"' && s.opening != '\'' && r > unicode.MaxASCII {
		if r, err = s.restore(r); err != nil || r < 0 {
			return err
		}
	}
	s.out.WriteRune(r)
	switch {
	case r == '\\' && straight(s.opening) != '\'':
		return s.escape()
	case s.opening == 0 && (r == '"' || r == '\''):
		s.opening = original
	case r == straight(s.opening):
		s.opening = 0
	}
	s.last = r
	return nil
}

func (s *commandScanner) escape() error {
	atEnd := s.rest == ""
	r := s.take()
	if s.opening == 0 && (atEnd || unicode.IsSpace(s.last) && unicode.IsSpace(r)) {
		return msg.Error("A backslash stands alone, with no line to continue. Remove it, or put it in single quotes.")
	}
	if s.opening > unicode.MaxASCII {
		r = straight(r)
	}
	s.out.WriteRune(r)
	s.last = '\\'
	return nil
}

// restore returns the character that was typed before a word processor replaced it with r, or -1 for none.
func (s *commandScanner) restore(r rune) (rune, error) {
	following, _ := utf8.DecodeRuneInString(s.rest)
	switch {
	case r == '’' && unicode.IsLetter(s.last) && unicode.IsLetter(following) && straight(s.opening) != '"':
		return r, nil // an apostrophe
	case unicode.Is(unicode.Join_Control, r) && s.last > unicode.MaxASCII:
		return r, nil // part of an emoji or of Persian text
	case strings.ContainsRune(hyphens, r):
		return '-', nil
	case strings.ContainsRune(dashes, r) && (unicode.IsSpace(s.last) || s.last == '-'):
		if s.opening != 0 && unicode.IsSpace(following) {
			return r, nil // punctuation in a quoted sentence
		}
		if s.last == '-' || !shortOption.MatchString(string(r)+s.rest[:min(len(s.rest), 1+utf8.UTFMax)]) {
			return 0, errDash
		}
		return '-', nil
	}
	s.spacesReplaced = s.spacesReplaced || r == '\u00a0'
	return visible(straight(r)), nil
}
