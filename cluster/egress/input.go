package egress

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/width"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// maxEntries bounds the work for a list with many repetitions.
const maxEntries = 10 * MaxRules

// entry is one item of a typed or pasted list, without the punctuation around it. Of a URL, it has only the scheme, the
// host and the port.
type entry struct {
	text string
	// continues is set if a number in this place is one more port of the previous entry, as in example.org:80,443.
	continues bool
}

var (
	lineBreak = regexp.MustCompile(`[\n\r\v\f\x{85}\x{2028}\x{2029}]`)
	bullet    = regexp.MustCompile(`^\s*(?:(?:[-*+>]|\d{1,3}[.)])\s+|[•◦▪‣·●○■—\x{f0b7}]\s*)+`)
	comment   = regexp.MustCompile("(?:^|\\s)(?:#|//).*|^\\s*```\\w*\\s*$")
	longRange = regexp.MustCompile(`(:\d+)[—―](\d)`)
)

// entriesOf splits a list. It recognizes URLs first, because they contain separators.
func entriesOf(text string) (entries []entry, err error) {
	if len(text) > maxText {
		return nil, errTooMany
	}
	s := scanner{}
	for _, line := range lineBreak.Split(text, -1) {
		line = comment.ReplaceAllString(bullet.ReplaceAllString(plainText(line), ""), "")
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), ";"); ok && strings.Trim(rest, separators) != "" {
			return nil, msg.Error("A line starts with a semicolon. Remove it, or start a comment with #.")
		}
		if err := s.scanLine(line); err != nil {
			return nil, err
		}
	}
	return s.entries, nil
}

// plainText undoes what word processors and input methods substitute for ASCII.
func plainText(line string) string {
	var out strings.Builder
	var last rune
	for _, r := range longRange.ReplaceAllString(width.Fold.String(line), "$1-$2") {
		switch {
		case r == '、':
			out.WriteByte(',')
		case r <= unicode.MaxASCII,
			r == '—' || r == '―' || r == '–' && strings.HasSuffix(out.String(), "xn"),           // not one hyphen
			unicode.Is(unicode.Join_Control, r) && unicode.In(last, unicode.Arabic, unicode.Mn): // part of the spelling
			out.WriteRune(r)
		case unicode.IsSpace(r):
			out.WriteByte(' ')
		default:
			out.WriteString(notation.Clean(string(r)))
		}
		last = r
	}
	return out.String()
}

const (
	separators = ",; \t"
	quotes     = "\"'`“”„‟‘’‚‛«»‹›「」『』"
)

type scanner struct {
	entries []entry
	gap     string // the separators since the last entry
	// hasPort is set if the last entry ended with a port, and hasPath if it was a URL with more than a host.
	hasPort, hasPath bool
}

var (
	markdownLink = regexp.MustCompile(`^\[([^\[\]]*)\]\(<?((?:[^\s()<>]|\([^\s()]*\))+)>?(?: "[^"]*")?\)\.?`)
	urlStart     = regexp.MustCompile(`^[` + quotes + `(<\[*_]*([A-Za-z][A-Za-z0-9+-]*://)`)
	endsWithPort = regexp.MustCompile(`(?:^|:)[\d-]+$`)
	fileName     = regexp.MustCompile(`(?i)\.(?:[ct]sv|txt|json|xml|html?|pdf|xlsx?|docx?|png|jpe?g|gz|zip|rds)$`)
)

func (s *scanner) scanLine(line string) (err error) {
	for {
		rest := strings.TrimLeft(line, separators)
		if s.gap += line[:len(line)-len(rest)]; rest == "" {
			s.gap += "\n"
			return nil
		}
		if len(s.entries) >= maxEntries {
			return errTooMany
		}
		word := before(rest, " \t")
		var e entry
		var used string
		hasPath := false
		if link := markdownLink.FindStringSubmatch(rest); link != nil {
			used = link[0]
			e.text, err = linkTarget(link[1], link[2])
		} else if urlStart.MatchString(word) {
			e.text, used, hasPath, err = cutURL(word)
		} else {
			used = before(word, ",;")
			e.text, err = s.bareEntry(used, word)
			// A number in brackets, in the next cell or on the next line is more likely a remark.
			e.continues = s.hasPort && !strings.HasPrefix(used, "0") && strings.HasPrefix(used, e.text) &&
				(strings.ContainsAny(s.gap, ",;") || strings.Trim(s.gap, " ") == "")
		}
		if err != nil {
			return err
		}
		if used != "[" && used != "]" { // of a JSON array
			s.entries = append(s.entries, e)
		}
		s.gap, s.hasPath, s.hasPort = "", hasPath, !hasPath && endsWithPort.MatchString(used)
		line = rest[len(used):]
	}
}

func before(text, chars string) string {
	if at := strings.IndexAny(text, chars); at >= 0 {
		return text[:at]
	}
	return text
}

// bareEntry checks an entry that is not a URL. It is at the start of word.
func (s *scanner) bareEntry(used, word string) (string, error) {
	text := unwrap(used)
	switch at := strings.LastIndex(word, "@"); {
	case at >= 0 && !strings.Contains(word, "://"): // the error must not repeat a part of a password
		return "", errNotDestination(word[at:])
	case s.hasPath && strings.Trim(s.gap, " ") == "" && fileName.MatchString(text):
		return "", errPartOfURL(text)
	case strings.HasPrefix(text, "255.") && len(s.entries) > 0 && strings.Trim(s.gap, " \t") == "":
		if r, err := ParseRule(text); err == nil && r.Prefix.IsSingleIP() {
			return "", msg.Error(msg.New("“%s” is a netmask. Enter the range in CIDR notation, such as 192.0.2.0/24.",
				quoted(text)))
		}
	}
	return text, nil
}

var (
	ipv6Start    = regexp.MustCompile(`^\[[0-9A-Fa-f]*:`)
	ipv6Brackets = regexp.MustCompile(`\[[0-9A-Fa-f]*:[^\[\]]*\]$`)
)

// unwrap removes quotes, brackets, emphasis and the end of a sentence. It keeps a final colon, because the entry would
// otherwise open all ports.
func unwrap(text string) string {
	for original := text; ; {
		last := text
		text = strings.TrimRight(strings.TrimLeft(text, quotes+"(<"), quotes+")>.。!?")
		if !ipv6Start.MatchString(text) {
			text = strings.TrimPrefix(text, "[")
		}
		if !ipv6Brackets.MatchString(text) {
			text = strings.TrimSuffix(text, "]")
		}
		for _, mark := range []string{"**", "_"} {
			if inner, ok := strings.CutPrefix(text, mark); ok && strings.HasSuffix(inner, mark) {
				text = strings.TrimSuffix(inner, mark)
			}
		}
		if text == "" || len(text) > 4*maxName {
			return original
		} else if text == last {
			return text
		}
	}
}

var (
	closedQuote = regexp.MustCompile(`[` + quotes + `>]\]?[,;]`)
	nextURL     = regexp.MustCompile(`[,;][` + quotes + `(<]*[A-Za-z][A-Za-z0-9+-]*://`)
	// restOfPassword matches after what looks like a port, if a password has a character that ends the host.
	restOfPassword = regexp.MustCompile(`^[/?#][^/=]+@`)
)

// cutURL returns the scheme, host and port of the URL that a word starts with, and how much of the word belongs to it.
func cutURL(word string) (origin, used string, hasPath bool, err error) {
	at := urlStart.FindStringSubmatchIndex(word)
	opening, scheme, start := word[:at[2]], word[at[2]:at[3]], at[3]
	if end := closedQuote.FindStringIndex(word[start:]); end != nil && strings.ContainsAny(opening, quotes+"<") {
		word = word[:start+end[1]-1]
	}
	authority := before(word[start:], "/?#")
	if userEnd := strings.LastIndex(authority, "@"); userEnd >= 0 {
		user := authority[:userEnd]
		if first := before(user, ",;"); strings.Contains(user, `\`) || first != user && isDestination(first) {
			return "", "", false, errUnclearHost
		}
		start, authority = start+userEnd+1, authority[userEnd+1:]
	}
	host, tail := before(authority, ",;"), word[start+len(authority):]
	origin = unwrap(opening + scheme + host)
	if tail != "" && host == authority {
		origin = scheme + host
	}
	if strings.Contains(tail, "@") && !nextURL.MatchString(word[start:]) &&
		(!isDestination(origin) || strings.Contains(host, ":") && restOfPassword.MatchString(tail)) {
		return "", "", false, errUnclearHost
	}
	if host != authority {
		return origin, word[:start+len(host)], false, nil
	}
	length, err := pathLength(tail)
	return origin, word[:start+len(host)+length], length > len("/"), err
}

// pathLength returns how much of the text after a URL's host belongs to the URL, rather than to further entries.
func pathLength(tail string) (int, error) {
	inPath := len(before(tail, "?#"))
	for at := len(before(tail, ",;")); at < len(tail); {
		next := before(tail[at+1:], ",;")
		text := unwrap(next)
		isURL := urlStart.MatchString(next)
		switch {
		case at < inPath && (isURL || at == len(tail)-1):
			return at, nil
		case !isURL && !isDestination(text):
		case at < inPath && (at == len("/") || strings.ContainsAny(text, ":*")):
			return at, nil
		default:
			return 0, errPartOfURL(before(text, "?#"))
		}
		at += 1 + len(next)
	}
	return len(tail), nil
}

// linkTarget rejects a Markdown link that shows one host and leads to another.
func linkTarget(label, target string) (origin string, err error) {
	if origin = target; urlStart.MatchString(target) {
		if origin, _, _, err = cutURL(before(target, "?#")); err != nil {
			return "", err
		}
	}
	shown, errShown := ParseRule(unwrap(label))
	r, err := ParseRule(origin)
	if errShown == nil && err == nil && (shown.Name != r.Name || shown.Prefix != r.Prefix ||
		!shown.Ports.All() && shown.Ports != r.Ports) {
		return "", msg.Error(msg.New("The link “%s” leads to %s. Enter only the destination that you mean.",
			shown.String(), r.String()))
	}
	return origin, nil
}

func isDestination(text string) bool { _, err := ParseRule(text); return err == nil }

var errUnclearHost = msg.Error("The host of a URL is unclear, because it seems to contain a user name or a password. " +
	"Enter only the host and the port.")

func errPartOfURL(text string) error {
	return msg.Error(msg.New("“%s” could be a destination or a part of the URL before it. Put each destination on a "+
		"line of its own, and shorten the URL to its host.", quoted(text)))
}

// parseTyped is ParseRule for new input. Stored rules are not subject to its checks.
func parseTyped(text string) (Rule, error) {
	r, err := ParseRule(text)
	if err != nil || r.Name == "" {
		return r, err
	}
	host, _, _ := splitEntry(text)
	if strings.HasPrefix(r.Name, "-") || strings.TrimRight(r.Name, "-_") != r.Name {
		return Rule{}, errNotDestination(text)
	}
	for _, c := range norm.NFC.String(host) {
		if c > unicode.MaxASCII && !inNames(c) {
			return Rule{}, msg.Error(msg.New("“%s” contains the character “%s”, which is not part of a host name. "+
				"Remove it.", quoted(text), string(c)))
		}
	}
	if mixesScripts(host) {
		return Rule{}, msg.Error(msg.New("“%s” mixes letters of different alphabets. Type the name again, or enter "+
			"its ASCII form, which starts with xn--.", quoted(text)))
	}
	return r, nil
}

// inNames reports whether internationalized names use a character. The conversion to ASCII is more lenient: it encodes
// quotes and symbols, and turns a footnote mark or ™ into digits and letters.
func inNames(c rune) bool {
	const punctuation = "。·・׳״\u200c\u200d"
	modifier := c >= 0x2b0 && c <= 0x2ff // letters that look like apostrophes
	// Thai and Lao have a vowel that normalization splits.
	return strings.ContainsRune(punctuation, c) || unicode.In(c, unicode.L, unicode.M, unicode.Nd) && !modifier &&
		(norm.NFKC.IsNormalString(string(c)) || unicode.In(c, unicode.Thai, unicode.Lao))
}

// mixesScripts reports whether a name has a look-alike letter, or the start of a sentence attached to its end.
func mixesScripts(host string) bool {
	labels := strings.FieldsFunc(host, func(r rune) bool { return r == '.' || r == '。' })
	has := func(label string, scripts ...*unicode.RangeTable) bool {
		return strings.ContainsFunc(label, func(r rune) bool { return unicode.In(r, scripts...) })
	}
	top := labels[len(labels)-1]
	foreign := func(r rune) bool { return unicode.IsLetter(r) && !unicode.Is(unicode.Latin, r) }
	return has(top, unicode.Latin) && strings.ContainsFunc(top, foreign) ||
		slices.ContainsFunc(labels, func(label string) bool {
			return has(label, unicode.Latin) && has(label, unicode.Cyrillic, unicode.Greek)
		})
}

// ParseEntry reads one destination, in any notation that Parse accepts.
func ParseEntry(text string) (Rule, error) {
	entries, err := entriesOf(text)
	if err != nil {
		return Rule{}, err
	}
	if len(entries) != 1 {
		return Rule{}, msg.Error("Enter one destination, such as example.org:443.")
	}
	return parseTyped(entries[0].text)
}
