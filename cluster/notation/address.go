package notation

import (
	"net/mail"
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/msg"
)

// lineWrap is a line break with the indentation or reply marks that an email client adds.
var lineWrap = regexp.MustCompile(`(?:^|[ \t]*[\r\n])[\s>]*`)

// URL undoes what email and chat clients do to a URL: line wrapping, and brackets or quotes around it.
func URL(text string) string {
	return unwrap(lineWrap.ReplaceAllString(Trim(strings.Map(visible, text)), ""))
}

// Token is URL for a token that Kiosc has generated. It also removes spaces, which a single-line field makes of wraps.
func Token(text string) string { return strings.Join(strings.Fields(URL(Clean(text))), "") }

// LinkSecret is Token for the escaped last segment of a link, to which an email client may add the next punctuation.
func LinkSecret(segment string) string {
	if unescaped, err := url.PathUnescape(segment); err == nil {
		segment = unescaped
	}
	return strings.TrimRight(strings.ReplaceAll(Token(segment), ">", ""), `.,;:!)]"'`+doubleQuotes+singleQuotes)
}

// unwrap removes one pair of quotes or angle brackets.
func unwrap(text string) string {
	first, start := utf8.DecodeRuneInString(text)
	last, end := utf8.DecodeLastRuneInString(text[start:])
	if first == '<' && last == '>' || (isQuote(first) || first == '`') && straight(first) == straight(last) {
		return strings.TrimSpace(text[start : len(text)-end])
	}
	return text
}

// ErrSeveralEmails is returned for a list of recipients.
var ErrSeveralEmails = msg.Error("This is a list of several recipients. Enter one email address at a time.")

var (
	mailto = regexp.MustCompile(`(?i)mailto:([^\s?<>\])]*)(?:\?[^\s<>\])]*)?`)
	// Outlook does not quote a name such as "Meier, Ana", which net/mail rejects.
	namedAddress = regexp.MustCompile(`^[^;]*[<\[(]\s*([^\s<>\[\]()]+@[^\s<>\[\]()]+)\s*[>\])]+$`)
	anyAddress   = regexp.MustCompile(`[^\s<>\[\](),;"]+@[^\s<>\[\](),;"']+`)
)

// maxRecipients bounds the text that is searched for an address, in bytes.
const maxRecipients = 64 << 10

// Email returns the address in text such as "Meier, Ana <ana@example.org>;" or mailto:ana@example.org.
func Email(text string) (string, error) {
	if len(text) > maxRecipients {
		return "", ErrSyntax
	}
	text = mailto.ReplaceAllStringFunc(Clean(text), func(link string) string {
		address, _ := url.PathUnescape(mailto.FindStringSubmatch(link)[1]) // empty if invalid
		return address
	})
	text = unwrap(strings.Trim(strings.Map(straight, text), " ,;"))
	all := anyAddress.FindAllString(text, -1)
	for _, other := range all {
		if !strings.EqualFold(strings.Trim(other, "'"), strings.Trim(all[0], "'")) {
			return "", ErrSeveralEmails
		}
	}
	if m := namedAddress.FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	address, err := mail.ParseAddress(strings.TrimSuffix(text, "."))
	if err != nil || !strings.Contains(text, address.Address) {
		return "", ErrSyntax
	}
	return address.Address, nil
}
