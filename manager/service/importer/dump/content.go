package dump

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
)

// ErrContent says that the content of a file isn't what the database should have.
var ErrContent = errors.New("the file content in the database is corrupt")

// content reads the pieces of a file's content, of which each has a part of one long base64 text.
type content struct {
	from    *Reader
	left    int // pieces that are still to come
	text    []byte
	decoded []byte
	err     error
}

func (c *content) Read(p []byte) (int, error) {
	for len(c.decoded) == 0 && c.err == nil {
		c.err = c.more()
	}
	n := copy(p, c.decoded)
	if c.decoded = c.decoded[n:]; n > 0 {
		return n, nil
	}
	return 0, c.err
}

// more decodes the next piece, as far as that can be done without the one behind it.
func (c *content) more() error {
	if c.left <= 0 {
		if len(c.text) > 0 {
			return ErrContent
		}
		return io.EOF
	}
	piece, err := c.from.piece()
	if err != nil {
		return err
	}
	c.left--
	for i := range len(piece) {
		if b := piece[i]; b > ' ' { // it is broken into lines
			c.text = append(c.text, b)
		}
	}
	whole := len(c.text) / 4 * 4
	c.decoded = make([]byte, base64.StdEncoding.DecodedLen(whole))
	n, err := base64.StdEncoding.Decode(c.decoded, c.text[:whole])
	if c.decoded = c.decoded[:n]; err != nil {
		c.decoded = nil
		return ErrContent
	}
	c.text = append(c.text[:0], c.text[whole:]...)
	return nil
}

// piece returns the next line's piece. A line that has none stays for Next.
func (e *Reader) piece() (string, error) {
	text, err := e.read()
	if errors.Is(err, errTooLong) || errors.Is(err, io.EOF) {
		return "", ErrContent
	}
	if err != nil {
		return "", err
	}
	var line struct {
		Piece *string `json:"piece"`
	}
	if json.Unmarshal(text, &line) != nil || line.Piece == nil {
		e.next = text
		return "", ErrContent
	}
	return *line.Piece, nil
}

// skipContent passes over what is left of a file's content.
func (e *Reader) skipContent() error {
	c := e.file
	if e.file = nil; c == nil {
		return nil
	}
	for ; c.left > 0; c.left-- {
		if _, err := e.piece(); errors.Is(err, ErrContent) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}
