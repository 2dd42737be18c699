package proxy

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// response gives an answer in HTTP/1.1 on to net/http, which sends it in HTTP/2. It comes in pieces of any size.
type response struct {
	to   http.ResponseWriter
	only bool        // the head, as was asked for
	last func() bool // tells that the client is to send its next request elsewhere

	at     stage
	line   []byte // as far as it has come
	status int
	left   int64 // of the body, or of its chunk
}

// stage is what comes next.
type stage int

const (
	atStatus stage = iota
	atField
	atBody
	atChunk
	atTrailer
	atEnd
)

// flows tells whether the head was passed on and more is to come.
func (r *response) flows() bool { return r.at == atBody || r.at == atChunk || r.at == atTrailer }

func (r *response) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if r.left > 0 {
			n, err := r.to.Write(rest[:min(int64(len(rest)), r.left)])
			if err != nil {
				return 0, err
			}
			rest = rest[n:]
			if r.left -= int64(n); r.left == 0 && r.at == atBody {
				r.at = atEnd
			}
			continue
		}
		end := bytes.IndexByte(rest, '\n') + 1
		if end == 0 {
			r.line = append(r.line, rest...)
			break
		}
		line := strings.TrimSuffix(string(r.line)+string(rest[:end]), "\r\n")
		r.line, rest = r.line[:0], rest[end:]
		if err := r.next(line); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// next takes a line of the head, or one between chunks and behind them.
func (r *response) next(line string) (err error) {
	name, value, _ := strings.Cut(line, ":")
	value = trim(value)
	switch {
	case r.at == atStatus:
		r.status, r.at = statusOf(line), atField
	case r.at == atField && line == "":
		return r.begin()
	case r.at == atField:
		r.to.Header().Add(name, value)
	case r.at == atChunk && line != "": // the empty one is the end of the chunk before
		if r.left, err = strconv.ParseInt(line, 16, 64); r.left == 0 {
			r.at = atTrailer
		}
	case r.at == atTrailer && line == "":
		r.at = atEnd
	case r.at == atTrailer:
		r.to.Header().Add(http.TrailerPrefix+name, value)
	}
	return err
}

// begin passes the head on, and finds out where the body ends.
func (r *response) begin() (err error) {
	h := r.to.Header()
	length, chunks := h.Get("Content-Length"), strings.EqualFold(h.Get("Transfer-Encoding"), "chunked")
	for name := range h {
		if isHopByHop(name) && name != "Trailer" {
			delete(h, name)
		}
	}
	if r.status < http.StatusOK {
		r.to.WriteHeader(r.status)
		clear(h)
		r.at = atStatus
		return nil
	}
	if _, told := h["Content-Type"]; !told {
		h["Content-Type"] = nil // or net/http would guess it
	}
	if r.status == http.StatusNotModified {
		h.Del("Content-Length") // of the body that the client has; Go's would wait for it
	}
	if r.last() {
		h.Set("Connection", "close") // which HTTP/2 says in its own way
	}
	r.to.WriteHeader(r.status)
	switch {
	case r.only, r.status == http.StatusNoContent, r.status == http.StatusNotModified, length == "0":
		r.at = atEnd
	case chunks:
		r.at = atChunk
	default:
		r.at = atBody
		if r.left, err = strconv.ParseInt(length, 10, 64); err != nil {
			return fmt.Errorf("response without a length: %w", err)
		}
	}
	return nil
}
