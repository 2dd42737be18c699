package settings

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/docker/go-units"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/textfile"
)

// Value reads one setting into the place where it is used. As the value of a flag it keeps the text until all settings
// are read, so that all mistakes are reported.
type Value struct {
	form      string   // what it looks like, in a word; "bool" needs no text as a flag
	title     msg.Text // for the page of the site's settings; empty for one that only a start can change
	byDefault string   // as one would write it
	example   string   // for the documentation, where there is no default
	limits    msg.Text // such as "from 1 to 10"; empty for none
	secret    bool     // never shown
	once      bool     // counts at the first start of a node only
	separator string   // where the flag may be given several times: what is between the parts
	empty     bool     // an empty text doesn't stand for the default
	read      func(text string) error
	canonical func() string // the same text for equal values

	of         *Value  // the secret that is in the file of this name; nil for others
	undecoded  *string // see keepUndecoded
	untypable  bool    // see notation.Untypable
	flag, text string
	source     string // the flag or variable that gave the text; empty for the default
}

// String is what was given, or the default.
func (v *Value) String() string {
	if v.source == "" || v.text == "" && !v.empty {
		return v.byDefault
	}
	return v.text
}

// Type is what the help of a command calls the value.
func (v *Value) Type() string { return v.form }

// Default is the value without any setting, as one would write it. Limits say what it may be, such as "from 1 to 10".
func (v *Value) Default() string { return v.byDefault }
func (v *Value) Limits() string  { return v.limits.String() }

// Example is what one would write: the default, or where that says nothing another value.
func (v *Value) Example() string { return cmp.Or(v.example, v.byDefault) }

// Set keeps what the flag gives. It never fails.
func (v *Value) Set(text string) error {
	if v.separator != "" && v.source != "" {
		text = v.text + v.separator + text
	}
	v.text, v.source = text, v.flag
	return nil
}

func (v *Value) byFlag() bool { return v.source != "" && v.source == v.flag }

// take puts the value to its place.
func (v *Value) take() error {
	text := v.String()
	if text == "" && !v.empty {
		return nil
	}
	if v.of != nil && v.of.source != "" {
		switch {
		case v.byFlag() == v.of.byFlag():
			return fmt.Errorf("%s and %s both set the same secret; remove one of them", v.of.source, v.source)
		case v.of.byFlag():
			return nil
		}
	}
	err := v.read(text)
	switch {
	case err == nil:
		return nil
	case v.secret:
		return fmt.Errorf("%s is not valid: %w", v.source, err)
	}
	return fmt.Errorf("%s is %q: %w", v.source, withoutLogin(text), err)
}

var urlLogin = regexp.MustCompile(`^(\s*\w+://).*@|^[^/\s]*:[^/\s]*@`)

// withoutLogin removes the credentials from a URL, also from an invalid one.
func withoutLogin(text string) string { return urlLogin.ReplaceAllString(text, "$1") }

// like gives an example for the documentation.
func (v *Value) like(example string) *Value {
	v.example = example
	return v
}

// titled makes it one that administrators can change while the managers run, and gives the name that it has for them.
func (v *Value) titled(title msg.Text) *Value {
	v.title = title
	return v
}

// parsed is a value of any type. parse returns what to do about a text of the wrong form.
func parsed[T any](to *T, form, byDefault string, parse func(string) (T, error)) *Value {
	v := &Value{form: form, byDefault: byDefault, canonical: func() string { return fmt.Sprint(*to) }}
	v.read = func(text string) error {
		value, err := parse(text)
		if trimmed := notation.Trim(text); err != nil && trimmed != text {
			value, err = parse(trimmed)
		}
		if err == nil {
			*to = value
		}
		return err
	}
	return v
}

func text(to *string, byDefault string) *Value {
	return parsed(to, "text", byDefault, func(text string) (string, error) { return notation.Trim(text), nil })
}

// pasted cleans the text of a value before it is read.
func pasted(v *Value, clean func(string) string) *Value {
	read := v.read
	v.read = func(text string) error { return read(clean(text)) }
	return v
}

// email extracts a pasted address. It keeps other text, for the recipient of the setting to judge.
func email(to *string) *Value {
	return pasted(text(to, ""), func(text string) string {
		address, _ := notation.Email(text)
		return cmp.Or(address, text)
	})
}

// maxLine is how long a text may be that stands beside others, in bytes.
const maxLine = 60

func line(to *string, byDefault string) *Value {
	return parsed(to, "text", byDefault, func(text string) (string, error) {
		text = strings.TrimSpace(text)
		if len(text) > maxLine || strings.ContainsFunc(text, unicode.IsControl) {
			return "", fmt.Errorf("enter a single line of at most %d characters", maxLine)
		}
		return text, nil
	})
}

// contact is the address of a page, or a mail address, which becomes one that browsers open.
func contact(to *string) *Value {
	return parsed(to, "url", "", func(text string) (string, error) {
		if text = notation.URL(text); !strings.Contains(text, "://") {
			if address, err := notation.Email(text); err == nil {
				return "mailto:" + address, nil
			}
		}
		u, err := url.Parse(text)
		if text != "" && (err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http") {
			return "", msg.Error("enter a URL or an email address, such as https://example.org/help or " +
				"help@example.org")
		}
		return text, nil
	})
}

// secret is a text that stands nowhere but in the environment, or in a file that the variable with _FILE behind its
// name has. It may begin or end with a blank.
func secret(to *string) (v *Value) {
	v = parsed(to, "text", "", func(text string) (string, error) {
		v.untypable = notation.Untypable(text)
		return text, nil
	})
	v.secret = true
	return v
}

// keepUndecoded also stores the bytes of a secret's file before decoding.
func (v *Value) keepUndecoded(to *string) *Value {
	v.undecoded = to
	return v
}

// fromFile reads a file with a secret. An editor's byte order mark and final line break are not part of it.
func fromFile(secret *Value) *Value {
	return &Value{form: "file", once: secret.once, of: secret, read: func(file string) error {
		raw, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("the file can't be read: %w", err)
		}
		text := textfile.Secret(raw)
		if text == "" {
			return errors.New("the file is empty")
		}
		if secret.undecoded != nil {
			*secret.undecoded = strings.TrimRight(string(raw), "\r\n")
		}
		return secret.read(text)
	}}
}

// truth reads what the original and Go take for true and false.
func truth(to *bool, byDefault bool) *Value {
	v := parsed(to, "bool", strconv.FormatBool(byDefault), func(text string) (bool, error) {
		if on, err := notation.Bool(text); err == nil {
			return on, nil
		}
		return false, errors.New("enter true or false")
	})
	return v.like("true")
}

// unbounded is the upper limit of a number without one.
const unbounded = math.MaxInt32

func number[T ~int | ~int64](to *T, byDefault, from, upTo T) *Value {
	form := limits{"a number", fmt.Sprint(from), fmt.Sprint(upTo), upTo == unbounded}
	return form.bound(parsed(to, "number", fmt.Sprint(byDefault), func(text string) (T, error) {
		n, err := notation.Integer[T](text)
		return n, form.check(err, n >= from && n <= upTo)
	}))
}

// wholeUnits is a number of units, such as days, that can also be written as a duration.
func wholeUnits(to *int, unit time.Duration, byDefault, from, upTo int) *Value {
	return pasted(number(to, byDefault, from, upTo), func(text string) string {
		if n, err := notation.Count(text, unit); err == nil {
			return strconv.Itoa(n)
		}
		return text
	})
}

// count is a time that is written as a number of units, such as days.
func count(to *time.Duration, unit time.Duration, byDefault, from, upTo int) *Value {
	n := new(int)
	v := wholeUnits(n, unit, byDefault, from, upTo)
	read := v.read
	v.read = func(text string) error {
		err := read(text)
		*to = time.Duration(*n) * unit
		return err
	}
	return v
}

// forever is the upper limit of a time without one.
const forever = time.Duration(math.MaxInt64)

func span(to *time.Duration, byDefault, from, upTo time.Duration) *Value {
	form := limits{"a duration", brief(from), brief(upTo), upTo == forever}
	return form.bound(parsed(to, "time", brief(byDefault), func(text string) (time.Duration, error) {
		d, err := notation.Duration(text, 0)
		return d, form.check(err, d >= from && d <= upTo)
	}))
}

// seconds is a number of seconds, as the original has it, or a time such as 500ms.
func seconds(to *time.Duration, byDefault, from, upTo time.Duration) *Value {
	form := limits{"a number of seconds or a duration", brief(from), brief(upTo), false}
	return form.bound(parsed(to, "seconds", fmt.Sprint(int(byDefault.Seconds())),
		func(text string) (time.Duration, error) {
			d, err := notation.Duration(text, time.Second)
			return d, form.check(err, d >= from && d <= upTo)
		}))
}

func size[T ~int | ~int64](to *T, byDefault, from, upTo T) *Value {
	written := func(n T) string { return units.BytesSize(float64(n)) }
	form := limits{"a size", written(from), written(upTo), false}
	return form.bound(parsed(to, "size", written(byDefault), func(text string) (T, error) {
		n, err := notation.Size(text)
		return T(n), form.check(err, T(n) >= from && T(n) <= upTo)
	}))
}

// limits say what a value may be.
type limits struct {
	form       msg.Text
	from, upTo string
	open       bool // there is no upper limit
}

func (l limits) text() msg.Text {
	if l.open {
		return msg.New("at least %s", l.from)
	}
	return msg.New("from %s to %s", l.from, l.upTo)
}

func (l limits) bound(v *Value) *Value {
	v.limits = l.text()
	return v
}

func (l limits) check(err error, inRange bool) error {
	if err == nil && inRange {
		return nil
	}
	advice := msg.New("enter %s between %s and %s", l.form, l.from, l.upTo)
	if l.open {
		advice = msg.New("enter %s of at least %s", l.form, l.from)
	}
	if err != nil && err != notation.ErrSyntax {
		advice = msg.Join(" ", msg.OfError(err), msg.Capitalize(advice))
	}
	return msg.Error(advice)
}

// brief writes a time without the parts that are zero.
func brief(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func oneOf[T ~string](to *T, byDefault T, all ...T) *Value {
	return parsed(to, "word", string(byDefault), func(text string) (T, error) {
		at := slices.IndexFunc(all, func(one T) bool { return strings.EqualFold(string(one), text) })
		if at < 0 {
			var names []string
			for _, one := range all {
				names = append(names, string(one))
			}
			return "", fmt.Errorf("enter one of %s", strings.Join(names, ", "))
		}
		return all[at], nil
	})
}

// address is host:port. An empty host is every address of this machine.
func address(to *string, byDefault string) *Value {
	return parsed(to, "host:port", byDefault, func(text string) (string, error) {
		_, port, err := net.SplitHostPort(text)
		if err == nil {
			_, err = net.LookupPort("tcp", port)
		}
		if err != nil || port == "" {
			return "", errors.New("enter an address with a port, such as 127.0.0.1:8080")
		}
		return text, nil
	})
}

// reachable is the host:port of this machine that others can dial.
func reachable(to *string) *Value {
	return parsed(to, "host:port", "", func(text string) (string, error) {
		host, port, err := net.SplitHostPort(text)
		ip, _ := netip.ParseAddr(host) // the zero Addr for a name
		if err != nil || host == "" || port == "" || ip.IsUnspecified() {
			return "", errors.New("enter a host and port that other nodes can reach, such as m1.example.org:7443")
		}
		return text, nil
	})
}

// list has commas between its parts, each of which parse reads.
func list[T any](to *[]T, form string, parse func(string) (T, error)) *Value {
	v := parsed(to, form+",...", "", func(text string) (all []T, err error) {
		parts := notation.List(text)
		if form == "source" { // a path can contain spaces and semicolons
			parts = split(text, ",")
		}
		for _, part := range parts {
			one, err := parse(part)
			if err != nil {
				return nil, err
			}
			all = append(all, one)
		}
		return all, nil
	})
	v.separator, v.canonical = ",", func() string { return sorted(*to) }
	return v
}

// sorted has the parts of a list whose order doesn't count.
func sorted[T any](list []T) string {
	var parts []string
	for _, one := range list {
		parts = append(parts, fmt.Sprint(one))
	}
	slices.Sort(parts)
	return strings.Join(parts, ",")
}

// words has blanks or commas between them.
func words(to *[]string) *Value {
	v := parsed(to, "text", "", func(text string) ([]string, error) {
		return notation.List(text), nil
	})
	v.canonical = func() string { return sorted(*to) }
	return v
}

func asIs(text string) (string, error) { return text, nil }

// split leaves out empty parts, and blanks around the others.
func split(text, separator string) (parts []string) {
	for part := range strings.SplitSeq(text, separator) {
		if part = notation.Trim(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

func authorities(to **x509.CertPool) *Value { return parsed(to, "file", "", ReadCAs) }

// ReadCAs reads the certificates in a PEM file.
func ReadCAs(file string) (*x509.CertPool, error) {
	certificates, err := readCertificates(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(certificates))
	return pool, nil
}

// readCertificates returns the valid certificates in a PEM file, and nothing else, such as a private key.
func readCertificates(file string) (string, error) {
	text, err := textfile.ReadPEM(file)
	if err != nil {
		return "", err
	}
	var certificates []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})...)
		}
	}
	if len(certificates) == 0 {
		return "", errors.New("the file has no CA certificates in PEM format")
	}
	return string(certificates), nil
}
