package blob

import (
	"fmt"
	"io"
	"io/fs"
	"strings"
)

// CheckKey returns an error that matches fs.ErrInvalid unless key is valid.
func CheckKey(key string) error {
	if !fs.ValidPath(key) || key == "." || strings.ContainsRune(key, 0) {
		return fmt.Errorf("the key %q: %w", key, fs.ErrInvalid)
	}
	return nil
}

// CheckPrefix is CheckKey for the prefix of Store.List.
func CheckPrefix(prefix string) error {
	if key, ok := strings.CutSuffix(prefix, "/"); prefix != "" && (!ok || CheckKey(key) != nil) {
		return fmt.Errorf("the prefix %q: %w", prefix, fs.ErrInvalid)
	}
	return nil
}

// Exactly returns a reader that fails unless r has size bytes. If size is negative, it returns r.
func Exactly(r io.Reader, size int64) io.Reader {
	if size < 0 {
		return r
	}
	return &exact{r, size}
}

type exact struct {
	r    io.Reader
	left int64
}

func (e *exact) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	switch e.left -= int64(n); {
	case e.left < 0:
		return 0, fmt.Errorf("the object is larger than announced: %w", fs.ErrInvalid)
	case err == io.EOF && e.left > 0:
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// Fill reads until the buffer is full or r fails. Unlike io.ReadFull, it returns the error of r unchanged, so that the
// end of an object can be distinguished from a truncated upload.
func Fill(r io.Reader, buffer []byte) (n int, err error) {
	for n < len(buffer) && err == nil {
		var read int
		read, err = r.Read(buffer[n:])
		n += read
	}
	return n, err
}
