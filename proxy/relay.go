package proxy

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/wire"
)

// relay passes the final response on as it comes; it reports whether the
// connection can be kept.
func (x *exchange) relay(r *reply, reuse bool) (bool, error) {
	p := buffers.Get().(*[]byte)
	defer func() {
		if p != nil {
			buffers.Put(p)
		}
	}()
	bodyless := x.req.method == http.MethodHead || r.status == http.StatusNoContent ||
		r.status == http.StatusNotModified
	b, chunks, reuse := x.appendHead((*p)[:0], r, bodyless, reuse)
	if from, ok := x.backend.Conn.(lender); ok && !bodyless && r.length > 0 {
		left := r.length
		err := x.relayFirst(b, from, &left)
		buffers.Put(p)
		p = nil
		if err == nil {
			err = x.relayRest(from, left)
		}
		return reuse, err
	}
	body := r.body(x.backend.br)
	defer body.Close()
	ahead := len(b)
	// There is nothing to wait for behind the head: the app keeps its connection.
	bodyless = bodyless || r.length == 0
	if bodyless || ahead > bufferSize/2 || !x.bodyHasBegun(chunks) {
		if _, err := x.c.Write(b); err != nil {
			return false, err
		}
		ahead = 0
	}
	if bodyless {
		return reuse, nil
	}
	x.partEvents(r)
	if err := x.relayToEnd(&p, ahead, r, body, chunks); err != nil {
		switch {
		case x.parted.Load() && chunks:
			_ = x.endChunks(nil)
		case !x.parted.Load() && !chunks && r.length < 0:
			x.c.reset()
		}
		return false, err
	}
	if chunks {
		return reuse, x.endChunks(r.read.Trailer)
	}
	return reuse, nil
}

// appendHead appends the head of the final response. It reports whether the body goes in chunks, and whether the
// connection can still be kept.
func (x *exchange) appendHead(b []byte, r *reply, bodyless, reuse bool) (head []byte, chunks, keep bool) {
	b = appendStatus(b, r.status, oneLine(r.reason))
	b = x.appendOwn(x.appendForClient(b, r.fields))
	switch {
	case r.status == http.StatusNoContent:
	case bodyless:
		if v := r.fields.get("Content-Length"); v != "" {
			b = appendField(b, "Content-Length", v)
		}
	case r.length >= 0:
		b = append(strconv.AppendInt(append(b, "Content-Length: "...), r.length, 10), "\r\n"...)
	case x.req.minor == 1:
		chunks = true
		b = appendField(b, "Transfer-Encoding", "chunked")
		for name := range r.read.Trailer {
			b = appendField(b, "Trailer", name)
		}
	default:
		reuse = false
	}
	if !reuse {
		b = appendField(b, "Connection", "close")
	} else if x.req.minor == 0 {
		b = appendField(b, "Connection", "keep-alive")
	}
	return append(b, "\r\n"...), chunks, reuse
}

// appendOwn adds what the proxy itself says of the exchange.
func (x *exchange) appendOwn(b []byte) []byte {
	if text := x.req.timing.text(); text != "" {
		b = appendField(b, "Server-Timing", text)
	}
	return x.req.id.appendTo(b)
}

// relayToEnd relays a body whose length the head doesn't tell. One that lasts until the app closes its connection is
// moved by the kernel, after what was read ahead.
func (x *exchange) relayToEnd(p **[]byte, ahead int, r *reply, body io.Reader, chunks bool) error {
	if _, app := x.sockets(); app == nil || chunks || r.length >= 0 || len(r.read.TransferEncoding) > 0 {
		return x.relayBody(p, ahead, body, chunks)
	}
	read, _ := x.backend.br.Peek(x.backend.br.Buffered())
	if _, err := x.c.Write(append((**p)[:ahead], read...)); err != nil {
		return err
	}
	x.s.counts.out.Add(float64(len(read)))
	_, _ = x.backend.br.Discard(len(read))
	left := int64(math.MaxInt64)
	err := x.moveAnswer(&left)
	switch {
	case err == errNoPipe:
		return x.relayBody(p, 0, body, chunks)
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}

// lender is a connection that lends what has come, so that it need not be
// copied; see Dialer.
type lender interface {
	Next() ([]byte, error)
	Release()
	Quiet() bool
}

// relayFirst writes a head, and with it what has come of a body of which left
// bytes are to come.
func (x *exchange) relayFirst(head []byte, from lender, left *int64) error {
	read, _ := x.backend.br.Peek(int(min(int64(x.backend.br.Buffered()), *left)))
	*left -= int64(len(read))
	x.s.counts.out.Add(float64(len(read)))
	out := append(head, read...)
	defer x.backend.br.Discard(len(read))
	if *left == 0 || from.Quiet() {
		_, err := x.c.Write(out)
		return err
	}
	defer from.Release()
	piece, failed := x.lend(from, left)
	var err error
	if len(piece) <= cap(out)-len(out) { // the copy costs less than a call with two pieces
		_, err = x.c.Write(append(out, piece...))
	} else {
		_, err = (&net.Buffers{out, piece}).WriteTo(x.c.Conn)
	}
	if err != nil {
		return err
	}
	return failed
}

// relayRest writes what is left of a body as it comes.
func (x *exchange) relayRest(from lender, left int64) error {
	defer from.Release()
	if err := x.moveAnswer(&left); errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	} else if err != errNoPipe {
		return err
	}
	for left > 0 {
		piece, failed := x.lend(from, &left)
		if len(piece) > 0 {
			if _, err := x.c.Write(piece); err != nil {
				return err
			}
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}

// lend waits for the next piece of a body and counts it.
func (x *exchange) lend(from lender, left *int64) ([]byte, error) {
	piece, err := from.Next()
	if int64(len(piece)) > *left {
		x.excess = true
		piece = piece[:*left]
	}
	*left -= int64(len(piece))
	x.s.counts.out.Add(float64(len(piece)))
	switch {
	case *left == 0:
		err = nil
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return piece, err
}

// bodyHasBegun tells whether a piece of the body has come with the head, so
// that it can be read without waiting.
func (x *exchange) bodyHasBegun(chunks bool) bool {
	piece, _ := x.backend.br.Peek(x.backend.br.Buffered())
	if chunks {
		_, piece, _ = bytes.Cut(piece, []byte{'\n'})
	}
	return len(piece) > 0
}

// sizeRoom is the room before a piece for its size in hexadecimal and CR LF.
const sizeRoom = 10

// relayBody writes each piece to the client as soon as it is read, the first
// one together with the bytes ahead that the buffer begins with. It may
// exchange the buffer.
func (x *exchange) relayBody(p **[]byte, ahead int, from io.Reader, chunks bool) error {
	for {
		if ahead == 0 {
			x.waitForPiece(p)
		}
		buf := **p
		at := ahead + sizeRoom
		n, err := from.Read(buf[at : len(buf)-2])
		start, end := at, at+n
		if chunks && n > 0 {
			size := strconv.AppendInt(make([]byte, 0, sizeRoom), int64(n), 16)
			size = append(size, "\r\n"...)
			start -= len(size)
			copy(buf[start:], size)
			end += copy(buf[end:], "\r\n")
		}
		copy(buf[start-ahead:], buf[:ahead])
		start -= ahead
		ahead = 0
		if end > start {
			if _, err := x.c.Write(buf[start:end]); err != nil {
				return err
			}
			x.s.counts.out.Add(float64(n))
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// waitForPiece waits without a buffer, where the connection can.
func (x *exchange) waitForPiece(p **[]byte) {
	w, ok := x.backend.Conn.(interface{ Wait() error })
	if !ok || x.backend.br.Buffered() > 0 {
		return
	}
	buffers.Put(*p)
	_ = w.Wait() // reading brings the error again
	*p = buffers.Get().(*[]byte)
}

func (x *exchange) endChunks(trailer http.Header) error {
	kept := http.Header{}
	for name, values := range trailer {
		if !noTrailer[name] && isToken(name) {
			kept[name] = values
		}
	}
	_, err := x.c.Write(appendHead([]byte("0\r\n"), kept))
	return err
}

// switchProtocols passes the app's consent on and then carries bytes.
func (x *exchange) switchProtocols(r *reply) bool {
	x.stop(nil)
	_ = x.c.SetReadDeadline(time.Time{})
	if !x.body.done() || x.gone {
		x.backend.kill()
		return false
	}
	b := x.appendOwn(x.appendForClient(appendStatus(nil, r.status, ""), r.fields))
	b = appendField(appendField(b, "Connection", "Upgrade"), "Upgrade", r.fields.get("Upgrade"))
	if _, err := x.c.Write(append(b, "\r\n"...)); err != nil {
		x.backend.kill()
		return false
	}
	_ = x.backend.SetDeadline(time.Time{})
	x.s.counts.upgraded.Inc()
	defer x.s.counts.upgraded.Dec()
	x.backend.endless()
	toApp, toClient, appGone := x.ways(r.fields.get("Upgrade"))
	up := make(chan struct{})
	go func() {
		defer close(up)
		x.splice(x.backend.Conn, counted{toApp, x.s.counts.in}, x.c.br, x.c.Conn, appGone)
	}()
	x.splice(x.c.Conn, counted{toClient, x.s.counts.out}, x.backend.br, x.backend.Conn, appGone)
	<-up
	return false
}

// ways are those of an upgraded connection. What goes to the app counts as use,
// and the way to the client ends in order when the server stops, or in appGone if the instance is going away.
func (x *exchange) ways(protocol string) (toApp, toClient io.Writer, appGone func()) {
	accessed := func() { x.s.accessed(x.target) }
	if strings.EqualFold(protocol, "websocket") {
		sent, back := &frames{message: accessed}, newSocket(x.c)
		x.c.run.enter(x.c, doing{part: back.part})
		appGone = func() {
			if x.s.cfg.GoingAway != nil && x.s.cfg.GoingAway(x.target) {
				back.part()
			}
		}
		return writer(func(p []byte) (int, error) {
			sent.follow(p)
			return x.backend.Conn.Write(p)
		}), back, appGone
	}
	x.c.run.enter(x.c, doing{part: x.c.closeWrite})
	return writer(func(p []byte) (int, error) {
		accessed()
		return x.backend.Conn.Write(p)
	}), x.c.Conn, func() {}
}

type writer func([]byte) (int, error)

func (w writer) Write(p []byte) (int, error) { return w(p) }

// splice carries one direction by w, first what was read ahead. An orderly end
// is passed on as such where the connection can; anything else ends both
// directions.
func (x *exchange) splice(to net.Conn, w io.Writer, ahead *bufio.Reader, from net.Conn, appGone func()) {
	var err error
	if read, _ := ahead.Peek(ahead.Buffered()); len(read) > 0 {
		_, err = w.Write(read)
	}
	if err == nil {
		err = wire.Copy(w, from)
	}
	if err != nil || to == x.c.Conn {
		appGone()
	}
	if half, ok := to.(interface{ CloseWrite() error }); ok && err == nil && half.CloseWrite() == nil {
		return
	}
	x.backend.kill()
	x.c.abort()
}
