package proxy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// body reads a request's body and knows when all of it was read.
type body interface {
	io.Reader
	done() bool
}

func (r *request) body(br *bufio.Reader) body {
	if r.length == chunked {
		return &chunkBody{br: br}
	}
	return &lengthBody{br: br, left: r.length}
}

// lengthBody reads a body of known length.
type lengthBody struct {
	br   *bufio.Reader
	left int64
}

func (b *lengthBody) done() bool { return b.left == 0 }

func (b *lengthBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.br.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// chunkBody reads a chunked body and yields it chunked, checked and written
// in one canonical way: extensions are dropped, and so are trailers which
// would be dropped among the headers.
type chunkBody struct {
	br      *bufio.Reader
	pending []byte
	left    int64
	state   int
	trailer int
}

const (
	chunkSize = iota
	chunkData
	chunkEnd
	chunkTrailer
	chunkDone
)

func (b *chunkBody) done() bool { return b.state == chunkDone && len(b.pending) == 0 }

func (b *chunkBody) Read(p []byte) (n int, err error) {
	for n < len(p) && !b.done() && (n == 0 || b.ready()) {
		var m int
		switch {
		case len(b.pending) > 0:
			m = copy(p[n:], b.pending)
			b.pending = b.pending[m:]
		case b.state == chunkData:
			m, err = b.br.Read(p[n:min(int64(len(p)), int64(n)+b.left)])
			b.left -= int64(m)
			if b.left == 0 {
				b.state = chunkEnd
			}
		default:
			err = b.line()
		}
		n += m
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return n, err
		}
	}
	if n == 0 && b.done() {
		return 0, io.EOF
	}
	return n, nil
}

// ready tells whether the next step is possible without waiting for bytes, so
// that what was read so far is passed on at once.
func (b *chunkBody) ready() bool {
	if len(b.pending) > 0 {
		return true
	}
	buffered, _ := b.br.Peek(b.br.Buffered())
	if b.state == chunkData {
		return len(buffered) > 0
	}
	return bytes.IndexByte(buffered, '\n') >= 0
}

func (b *chunkBody) line() error {
	line, err := b.br.ReadSlice('\n')
	if err != nil {
		if errors.Is(err, bufio.ErrBufferFull) {
			return malformed("a line between chunks is too long")
		}
		return err
	}
	text, ok := strings.CutSuffix(string(line), "\r\n")
	if !ok {
		return malformed("a line between chunks does not end with CR LF")
	}
	switch b.state {
	case chunkSize:
		return b.size(text)
	case chunkEnd:
		if text != "" {
			return malformed("a chunk is longer than its declared size")
		}
		b.pending, b.state = []byte("\r\n"), chunkSize
		return nil
	}
	return b.trailerLine(text)
}

func (b *chunkBody) size(text string) error {
	digits, ext, _ := strings.Cut(text, ";")
	digits = strings.TrimRight(digits, " \t")
	n, err := strconv.ParseUint(digits, 16, 60)
	if err != nil || len(digits) > 16 || len(ext) > 4<<10 || strings.ContainsAny(ext, "\r\x00") {
		return malformed("a chunk size is not a number")
	}
	b.pending = fmt.Appendf(nil, "%x\r\n", n)
	b.left, b.state = int64(n), chunkData
	if n == 0 {
		b.state = chunkTrailer
	}
	return nil
}

func (b *chunkBody) trailerLine(text string) error {
	if text == "" {
		b.pending, b.state = []byte("\r\n"), chunkDone
		return nil
	}
	if b.trailer += len(text); b.trailer > maxHead {
		return malformed("the trailers are too large")
	}
	one, err := parseField(text)
	if err != nil {
		return err
	}
	if !isUntrusted(one.name) && !noTrailer[one.name] {
		b.pending = appendField(nil, one.name, one.value)
	}
	return nil
}

// noTrailer are fields that frame, route or authenticate and have no meaning
// behind a body; a backend that merges trailers into headers must not see them.
var noTrailer = map[string]bool{
	"Authorization": true, "Connection": true, "Content-Length": true, "Cookie": true, "Host": true,
	"Keep-Alive": true, "Proxy-Authorization": true, "Te": true, "Trailer": true, "Transfer-Encoding": true,
	"Upgrade": true, "Origin": true, "Expect": true, "Set-Cookie": true,
}
