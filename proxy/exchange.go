package proxy

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// exchange is one request to an app and its response. The connection's own
// goroutine receives the response. Another one sends a request that has a body
// and then watches the client; for one without a body it only watches, and
// begins with that when the answer takes a while.
type exchange struct {
	s      *Server
	c      *client
	req    *request
	body   body
	target Target
	rest   string
	prefix string
	cookie string // a Set-Cookie value that renews the app's cookie; empty for none
	visit  authorization

	fetchDest string // see location.fetchDest

	bodyRead    atomic.Bool    // all of the request was read from the client
	sentAll     atomic.Bool    // and the app was given all of it
	parted      atomic.Bool    // the server has ended the answer, which has no end of its own
	bad         *badRequest    // what is wrong with the body; to be read when the other goroutine has ended
	other       sync.WaitGroup // for that
	stopPolling func()         // set by that goroutine if it checks the replica's host
	delayed     bool           // it is started by the client's watcher, if at all
	excess      bool           // more came from the app than it had announced
	repeated    bool           // a replica has dropped the request, and it was sent to another

	mu        sync.Mutex
	backend   *backend // nil once it waits in the pool
	watching  bool     // the answer has a deadline
	answered  bool     // guards the deadline of the answer
	stopping  bool     // the sender is being interrupted on purpose
	gone      bool     // the client went away
	abandoned bool     // backend was killed because its host is unreachable
}

// watchDelay is how long an answer may take before the client is watched.
const watchDelay = 50 * time.Millisecond

// watchLater has an exchange watch its client after a while, unless the watcher is stopped before. The timer is the
// connection's, which has one exchange at a time.
func (c *client) watchLater(x *exchange) {
	c.watched = x
	if c.watcher == nil {
		c.watcher = time.AfterFunc(watchDelay, func() { c.watched.watch() })
		return
	}
	c.watcher.Reset(watchDelay)
}

// use makes a connection the exchange's, and ends the one it had.
func (x *exchange) use(b *backend) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.backend != nil {
		x.backend.kill()
	}
	x.backend, x.abandoned = b, false
	if x.watching {
		_ = b.SetDeadline(time.Now().Add(x.s.answerTime()))
	}
	if x.gone {
		b.kill()
	}
	x.c.attach(b, x.visit)
}

// end counts the exchange out, and closes the connection to the app unless it waits for another request.
func (x *exchange) end() {
	x.s.loads.leave(x.target.Instance)
	if x.backend != nil {
		x.c.attach(nil, authorization{})
		_ = x.backend.Close()
	}
}

func (x *exchange) run() bool {
	began := time.Now()
	r, err := x.ask()
	x.req.timing.end("first-byte")
	if err == nil {
		x.req.status = r.status
		x.s.counts.answered(byApp, r.status, began)
	}
	x.backend.unlimit()
	switch {
	case err != nil:
		x.stop((*backend).kill)
		if x.bad != nil {
			x.s.refuse(x.c, x.bad)
			return false
		}
		if x.gone {
			return false
		}
		return x.fail(err)
	case r.status == http.StatusSwitchingProtocols:
		return x.switchProtocols(&r)
	}
	reuse := x.req.keepAlive() && x.bodyRead.Load() && !x.s.draining.Load()
	reuse, err = x.relay(&r, reuse)
	if err != nil {
		x.stop((*backend).kill)
		return false
	}
	x.finish(&r)
	if x.gone {
		return false
	}
	if !x.body.done() {
		x.c.linger()
		return false
	}
	return reuse
}

// ask sends the request and receives the head of the response. If the connection fails, it repeats the request when
// that is safe.
func (x *exchange) ask() (reply, error) {
	x.s.asking.Add(1)
	defer x.s.asking.Add(-1)
	x.bodyRead.Store(x.body.done())
	if !x.body.done() {
		x.other.Go(x.send)
		return x.receiveHead()
	}
	x.delayed = true
	x.other.Add(1)
	x.c.watchLater(x)
	for {
		// An app may have answered although it takes no more.
		x.sentAll.Store(x.sendHead() == nil)
		r, err := x.receiveHead()
		if err == nil {
			return r, nil
		}
		if err := x.reconnect(err); err != nil {
			return r, err
		}
	}
}

// finish ends the sender after a complete response, and keeps the connection
// to the app where nothing of this exchange is left on it.
func (x *exchange) finish(r *reply) {
	b := x.backend
	if !b.canRest() || r.close || !x.sentAll.Load() || x.req.upgrade() != "" || b.br.Buffered() > 0 || x.excess {
		x.stop(func(b *backend) { _ = b.Close() })
		return
	}
	x.stop(nil)
	if x.gone {
		return
	}
	if x.watching || !x.delayed {
		_ = b.SetDeadline(time.Time{})
	}
	x.c.attach(nil, authorization{})
	x.backend = nil
	x.s.pool.put(b)
}

// fail answers for an app that did not.
func (x *exchange) fail(err error) bool {
	if x.c.run.ctx.Err() != nil {
		x.s.counts.status(byApp, http.StatusServiceUnavailable)
		return x.s.answer(x.c, x.req, x.body, cutOff(x.req))
	}
	status := http.StatusBadGateway
	if errors.Is(err, os.ErrDeadlineExceeded) {
		status = http.StatusGatewayTimeout
	}
	x.s.counts.status(byApp, status)
	x.s.log.Info("app did not respond", "container", x.target.Container, "request", x.req.id, "error", err)
	x.s.failed(x.c, x.target, x.visit, err, false)
	return x.s.answer(x.c, x.req, x.body, x.s.unreachable(x.req, x.target, status, Failure{kindOf(err), err, false}))
}

// send writes a request with a body to the app, then waits for the client to
// leave.
func (x *exchange) send() {
	err := x.sendRequest()
	if errors.Is(err, errClient) {
		errors.As(err, &x.bad)
		x.leave()
		return
	}
	x.limitAnswer()
	if err != nil {
		// An app that stopped reading may still answer, and many clients look
		// for an answer only when they have sent everything.
		if _, err := io.Copy(io.Discard, x.body); err != nil {
			x.leave()
			return
		}
	}
	x.sentAll.Store(err == nil)
	x.waitForLeave()
}

// watch is send for a request that has been sent.
func (x *exchange) watch() {
	defer x.other.Done()
	x.mu.Lock()
	if x.stopping {
		x.mu.Unlock()
		return
	}
	_ = x.c.SetReadDeadline(time.Time{})
	if x.target.Failover != nil && !x.answered && x.req.isRepeatable() {
		x.stopPolling = poll(x.abandonIfLost)
	}
	x.mu.Unlock()
	x.limitAnswer()
	x.waitForLeave()
}

// limitAnswer bounds the wait for an answer that has not begun.
func (x *exchange) limitAnswer() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.watching = true
	if !x.answered {
		_ = x.backend.SetDeadline(time.Now().Add(x.s.answerTime()))
	}
}

func (x *exchange) waitForLeave() {
	// A request that follows already leaves nothing to watch for.
	if _, err := x.c.br.Peek(1); err != nil {
		x.leave()
	}
}

// leave ends the exchange because the client is gone, unless the sender was
// only interrupted.
func (x *exchange) leave() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.stopping {
		return
	}
	x.gone = true
	x.backend.kill()
}

var errClient = errors.New("proxy: reading the request failed")

func (x *exchange) sendHead() error {
	p := buffers.Get().(*[]byte)
	defer buffers.Put(p)
	_, err := x.backend.Write(x.appHead((*p)[:0]))
	return err
}

func (x *exchange) sendRequest() error {
	_ = x.backend.SetWriteDeadline(time.Now().Add(x.s.answerTime()))
	if err := x.sendHead(); err != nil {
		return err
	}
	p := buffers.Get().(*[]byte)
	defer buffers.Put(p)
	for !x.body.done() {
		if err := x.moveRequest(); err != errNoPipe {
			return err
		}
		n, err := x.body.Read(*p)
		if x.body.done() {
			x.bodyRead.Store(true)
		}
		if n > 0 {
			_ = x.backend.SetWriteDeadline(time.Now().Add(x.s.answerTime()))
			if _, err := x.backend.Write((*p)[:n]); err != nil {
				return err
			}
			x.s.counts.in.Add(float64(n))
		}
		if err != nil && !x.body.done() {
			return fmt.Errorf("%w: %w", errClient, err)
		}
	}
	return nil
}

// stop ends the sender and waits for it; the client connection is ready to be
// read again afterwards. end is what becomes of the backend, nil to keep it.
func (x *exchange) stop(end func(*backend)) {
	begun := !x.delayed || !x.c.watcher.Stop()
	if begun {
		x.mu.Lock()
		x.stopping = true
		_ = x.c.SetReadDeadline(time.Unix(1, 0))
		x.mu.Unlock()
	}
	if end != nil {
		end(x.backend)
	}
	if !begun {
		x.other.Done()
		return
	}
	x.other.Wait()
	if x.stopPolling != nil {
		x.stopPolling()
	}
	_ = x.c.SetReadDeadline(time.Time{})
}

// receiveHead reads the head of the final response and passes interim ones on.
func (x *exchange) receiveHead() (reply, error) {
	x.backend.limitHead()
	x.s.letOthers()
	for {
		r, err := readReply(x.backend.br, x.req.method == http.MethodHead)
		if err != nil {
			return r, err
		}
		if r.status < 100 {
			return r, errors.New("the app sent an invalid status")
		}
		if r.status >= 200 || r.status == http.StatusSwitchingProtocols {
			if r.status == http.StatusSwitchingProtocols && x.req.upgrade() == "" {
				return r, errors.New("the app switched protocols without an upgrade request")
			}
			x.mu.Lock()
			if x.abandoned {
				x.mu.Unlock()
				return r, ErrUnreachable
			}
			x.answered = true
			if x.watching {
				_ = x.backend.SetReadDeadline(time.Time{})
			}
			x.mu.Unlock()
			return r, nil
		}
		if x.req.minor == 0 {
			continue
		}
		b := x.appendForClient(appendStatus(nil, r.status, ""), r.fields)
		if _, err := x.c.Write(append(b, "\r\n"...)); err != nil {
			x.leave()
			return r, err
		}
	}
}
