// Package textfile reads text as editors and shells save it, from files, standard input and request bodies.
//
// Invariants:
//   - No character is replaced silently: damaged text is an error, and a guessed encoding is reported.
//   - Errors never quote the text, which may be a secret.
//
// The contents of small files and requests for apps do not pass through this package.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

const bom = "\ufeff"

// ErrDamaged is returned for UTF-16 or UTF-32 text with an invalid or incomplete character.
var ErrDamaged = errors.New("the UTF-16 or UTF-32 text is damaged or truncated; save it as UTF-8")

// NewReader converts UTF-16 and UTF-32 to UTF-8, drops the byte order mark, and converts CRLF and CR to LF. It passes
// invalid UTF-8 through, for the caller to reject or to give to FromLegacy.
func NewReader(r io.Reader) io.Reader { return &lineReader{from: newUnicodeReader(r)} }

// lineReader converts line endings without looking ahead, so that it never waits for a terminal's next line.
type lineReader struct {
	from    io.Reader
	afterCR bool
}

func (r *lineReader) Read(p []byte) (int, error) {
	for {
		n, err := r.from.Read(p)
		if !r.afterCR && bytes.IndexByte(p[:n], '\r') < 0 {
			return n, err
		}
		out := p[:0]
		for _, b := range p[:n] {
			if b == '\r' {
				out = append(out, '\n')
			} else if b != '\n' || !r.afterCR {
				out = append(out, b)
			}
			r.afterCR = b == '\r'
		}
		if len(out) > 0 || n == 0 || err != nil {
			return len(out), err
		}
	}
}

// unicodeReader converts to UTF-8. The decoders of x/text would turn damaged characters into U+FFFD.
type unicodeReader struct {
	from      *bufio.Reader
	width     int // bytes per code unit; 0 before the first read
	bigEndian bool
	started   bool // the byte order mark has been passed
	decoded   bytes.Buffer
	err       error
}

func newUnicodeReader(r io.Reader) *unicodeReader { return &unicodeReader{from: bufio.NewReader(r)} }

// encodings are recognized by their mark, or by the zero bytes of a first character in ASCII, written as ?.
var encodings = []struct {
	start     string
	width     int
	bigEndian bool
}{
	{"\xff\xfe\x00\x00", 4, false},
	{"\x00\x00\xfe\xff", 4, true},
	{"\xff\xfe", 2, false},
	{"\xfe\xff", 2, true},
	{"?\x00?\x00", 2, false},
	{"\x00?\x00?", 2, true},
}

func (r *unicodeReader) detect() {
	r.width = 1
	if r.startsWith("\n") && r.from.Buffered() == 1 {
		return // an empty line from a terminal
	}
	for _, e := range encodings {
		if r.startsWith(e.start) {
			r.width, r.bigEndian = e.width, e.bigEndian
			return
		}
	}
	for r.startsWith(bom) {
		_, _ = r.from.Discard(len(bom)) // is buffered
	}
}

// startsWith reads no further than the first byte that differs.
func (r *unicodeReader) startsWith(pattern string) bool {
	for i := range len(pattern) {
		if r.err == nil {
			_, r.err = r.from.Peek(i + 1)
		}
		head, _ := r.from.Peek(r.from.Buffered())
		if len(head) <= i || head[i] != pattern[i] && (pattern[i] != '?' || head[i] == 0) {
			return false
		}
	}
	return true
}

func (r *unicodeReader) Read(p []byte) (int, error) {
	if r.width == 0 {
		if r.detect(); r.err == io.EOF && r.from.Buffered() > 0 {
			r.err = nil // the text is shorter than a pattern
		}
	}
	if r.width == 1 && r.err == nil {
		return r.from.Read(p)
	}
	for r.err == nil && (r.decoded.Len() == 0 || r.decoded.Len() < len(p) && r.from.Buffered() > 0) {
		var c rune
		if c, r.err = r.character(); r.err == nil && (r.started || c != '\ufeff') {
			r.decoded.WriteRune(c)
			r.started = true
		}
	}
	if r.decoded.Len() == 0 {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

func (r *unicodeReader) character() (rune, error) {
	c, err := r.unit()
	if err != nil || utf8.ValidRune(c) {
		return c, err
	}
	low, err := r.unit()
	if err != nil && err != io.EOF {
		return 0, err
	}
	if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
		return 0, ErrDamaged
	}
	return c, nil
}

func (r *unicodeReader) unit() (c rune, err error) {
	for i := range r.width {
		b, err := r.from.ReadByte()
		switch {
		case err == io.EOF && i > 0:
			return 0, ErrDamaged
		case err != nil:
			return 0, err
		case r.bigEndian:
			c = c<<8 | rune(b)
		default:
			c |= rune(b) << (8 * i)
		}
	}
	return c, nil
}
