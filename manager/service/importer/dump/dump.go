// Package dump parses the database export that deploy/import/export.sql writes for the original Kiosc (Python): one
// JSON record per line, with each file followed by the chunks of its content. It does not depend on the state.
//
// Invariants:
//   - No input causes a panic or holds more than one line in memory. An unreadable line is reported and skipped.
//   - Every returned ID is a canonical UUID.
//   - io.EOF means that the export was complete.
package dump

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"kiosc/cluster/human"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// maxLine bounds a line, in bytes. The longest texts that can move in have far less.
const maxLine = 8 << 20

// format is the one that this package reads.
const format = 1

// The migrations of the first Kiosc that can be exported, 0.5.
const (
	firstContainers   = "0013"
	firstProjectroles = "0039"
)

// Errors of an export as a whole.
var (
	ErrNoExport = fault.New(fault.Invalid, "This file is not an export from Kiosc 0.5. Create one with export.sql, "+
		"as described in the manual's import guide.")
	errEmpty    = fault.New(fault.Invalid, "The export is empty. Check the output of psql, and export again.")
	errEncoding = fault.New(fault.Invalid, "The export is corrupt or truncated UTF-16 or UTF-32, so nothing was "+
		"imported. Export again with psql -o FILE.")
	ErrCutOff = fault.New(fault.Invalid, "The export is truncated, so nothing was imported. Check the output of "+
		"psql, and export again.")
)

// Header says what was exported.
type Header struct {
	Format int `json:"format"`
	// Site is the same in each export of one Kiosc, and in none of another.
	Site     string `json:"site"`
	Exported Time   `json:"exported"`
	// Containers and Projectroles are the last migrations of these parts.
	Containers   string `json:"containers"`
	Projectroles string `json:"projectroles"`
}

func (h *Header) check() error {
	switch {
	case h.Site == "" || h.Format < 1:
		return ErrNoExport
	case h.Format > format:
		return fault.New(fault.Invalid, "This export was created with the export.sql of a newer Kiosc version. Use "+
			"the export.sql that ships with this version.")
	case h.Containers < firstContainers || h.Projectroles < firstProjectroles:
		return fault.New(fault.Invalid, msg.New("This export is from a Kiosc version older than 0.5 (containers %s, "+
			"projectroles %s). Upgrade it to 0.5.2, start it once, and export again.",
			fmt.Sprintf("%.4s", h.Containers), fmt.Sprintf("%.4s", h.Projectroles)))
	}
	return nil
}

// Unreadable is a line that can't be read.
type Unreadable struct {
	Line int
	Kind string // such as container; empty where not even that is known
	Why  string
}

// Reader reads an export. It is for one goroutine.
type Reader struct {
	Header Header
	// Total counts what the database had when it was exported, by kind. It is known after io.EOF.
	Total map[string]int
	// Recoded counts the lines that were not UTF-8, and FirstRecoded is the number of the first.
	Recoded, FirstRecoded int

	lines *bufio.Reader
	line  int
	file  *content // of the file that was returned last; nil for none
	next  []byte   // a line that was read ahead; nil for none
}

// NewReader reads the beginning of an export. The error is for people.
func NewReader(r io.Reader) (*Reader, error) {
	e := &Reader{lines: bufio.NewReaderSize(textfile.NewReader(r), 64<<10)}
	text, err := e.read()
	switch {
	case errors.Is(err, io.EOF):
		return nil, errEmpty
	case errors.Is(err, errTooLong):
		return nil, ErrNoExport
	case err != nil:
		return nil, err
	}
	var first struct {
		Header *Header `json:"kiosc"`
	}
	if err := json.Unmarshal(text, &first); err != nil || first.Header == nil {
		return nil, e.noHeader(text, err)
	}
	e.Header = *first.Header
	return e, e.Header.check()
}

// maxPreamble is the number of lines in which noHeader looks for a misplaced header.
const maxPreamble = 20

// noHeader explains a first line that is not a valid header. It quotes no text, which could be a secret.
func (e *Reader) noHeader(text []byte, cause error) error {
	header := []byte(`{"kiosc"`)
	if cause != nil && bytes.HasPrefix(text, header) {
		return fault.New(fault.Invalid, msg.New("The export's header in line %d is corrupt: %s. Export again, and do "+
			"not edit the file.", e.line, reasonOf(cause)))
	}
	for err := error(nil); err == nil && e.line <= maxPreamble; text, err = e.read() {
		if bytes.Contains(text, header) {
			return fault.New(fault.Invalid, msg.New("The export has other text before its header in line %d. Remove "+
				"that text, or export again with psql -o FILE.", e.line))
		}
	}
	return ErrNoExport
}

// kinds makes what a line has, by the name that it gives it.
var kinds = map[string]func() any{
	"user":      func() any { return new(User) },
	"project":   func() any { return new(Project) },
	"role":      func() any { return new(Role) },
	"site":      func() any { return new(Site) },
	"invite":    func() any { return new(Invite) },
	"setting":   func() any { return new(Setting) },
	"template":  func() any { return new(Template) },
	"container": func() any { return new(Container) },
	"folder":    func() any { return new(Folder) },
	"file":      func() any { return new(File) },
	"hyperlink": func() any { return new(Hyperlink) },
	"log":       func() any { return new(LogLine) },
	"event":     func() any { return new(Event) },
	"token":     func() any { return new(Token) },
}

// Next returns the next thing: a pointer to one of the types of this package, which may be Unreadable. A File's content
// can be read until Next is called again. The error is io.EOF at the end, ErrCutOff where that is missing, else that of
// the reader.
func (e *Reader) Next() (any, error) {
	if err := e.skipContent(); err != nil {
		return nil, err
	}
	for {
		text, err := e.read()
		switch {
		case errors.Is(err, errTooLong):
			return &Unreadable{e.line, kindOf(text), fmt.Sprintf("it is longer than %d bytes", maxLine)}, nil
		case errors.Is(err, io.EOF) && e.Total == nil:
			return nil, ErrCutOff
		case err != nil:
			return nil, err
		}
		if thing := e.decode(text); thing != nil {
			return thing, nil
		}
	}
}

// decode returns what a line has; nil for the last one.
func (e *Reader) decode(text []byte) any {
	var line map[string]json.RawMessage
	if err := json.Unmarshal(text, &line); err != nil || len(line) != 1 {
		return &Unreadable{e.line, kindOf(text), "it is not a valid JSON record"}
	}
	var kind string
	var raw json.RawMessage
	for kind, raw = range line {
	}
	if kind == "end" && json.Unmarshal(raw, &e.Total) == nil && e.Total != nil {
		return nil
	}
	known, ok := kinds[kind]
	if !ok {
		return &Unreadable{e.line, kind, "the record type is unknown"}
	}
	thing := known()
	// Fields that stay raw JSON would keep invalid UTF-8.
	if err := json.Unmarshal(e.toUTF8(raw), thing); err != nil {
		return &Unreadable{e.line, kind, reasonOf(err)}
	}
	human.SanitizeAll(thing)
	if f, ok := thing.(*File); ok {
		e.file = &content{from: e, left: f.Pieces}
		f.Content = e.file
	}
	return thing
}

func (e *Reader) toUTF8(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	if e.Recoded++; e.Recoded == 1 {
		e.FirstRecoded = e.line
	}
	if converted, _, err := textfile.FromLegacy(text); err == nil {
		return converted
	}
	return bytes.ToValidUTF8(text, []byte("\uFFFD"))
}

// reasonOf says what is wrong with a line without the names of Go's types.
func reasonOf(err error) string {
	var wrong *json.UnmarshalTypeError
	if errors.As(err, &wrong) {
		return wrong.Field + " must not be of type " + wrong.Value
	}
	return err.Error()
}

// kindOf is how a line begins that can't be read: {"kind".
func kindOf(text []byte) string {
	parts := bytes.SplitN(text[:min(len(text), 40)], []byte(`"`), 3)
	if len(parts) < 3 || kinds[string(parts[1])] == nil {
		return ""
	}
	return string(parts[1])
}

var errTooLong = errors.New("line too long")

// read returns the next line that isn't empty. With errTooLong it returns the beginning of one that was passed over.
func (e *Reader) read() ([]byte, error) {
	if text := e.next; text != nil {
		e.next = nil
		return text, nil
	}
	for {
		text, err := e.readLine()
		if err != nil || len(text) > 0 {
			return text, err
		}
	}
}

func (e *Reader) readLine() (text []byte, err error) {
	e.line++
	tooLong := false
	for {
		part, err := e.lines.ReadSlice('\n')
		if !tooLong {
			text = append(text, part...)
		}
		if len(text) > maxLine {
			text, tooLong = text[:64:64], true
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF) && len(text) > 0, err == nil:
		case errors.Is(err, textfile.ErrDamaged):
			return nil, errEncoding
		default:
			return nil, err
		}
		if tooLong {
			return text, errTooLong
		}
		return bytes.TrimSpace(text), nil
	}
}
