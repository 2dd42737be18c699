package download

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/gofiber/fiber/v2"
	"golang.org/x/sys/unix"
)

const (
	// settleTime is how long the end of a response is held back. Buffers accept a small body even if the client has
	// given up, but that client disconnects instead of waiting for the end.
	settleTime = time.Second
	pollEvery  = 20 * time.Millisecond
)

var errDisconnected = errors.New("the client disconnected before it had received everything")

// proxyConn is the connection of a request that came through the proxy. See proxy/delivery.go.
type proxyConn interface {
	Socket() syscall.Conn
	Canceled() bool
	AfterClose(report func(error)) bool
}

// Generate responds with what write writes. It calls done once, with an error if writing failed.
func Generate(c *fiber.Ctx, write func(io.Writer) error, done func(error)) {
	generate(c, write, func() error { return nil }, done)
}

// Deliver is Generate, but done also gets an error if the connection shows that the client did not read the whole body.
// Behind a reverse proxy that buffers responses, the client is that proxy.
func Deliver(c *fiber.Ctx, write func(io.Writer) error, done func(error)) {
	conn := c.Context().Conn()
	c.Context().SetConnectionClose()
	done = once(done)
	sent := done
	afterClose := func(err error) {
		if err != nil {
			err = errDisconnected
		}
		done(err)
	}
	if p, ok := conn.(proxyConn); ok && p.AfterClose(afterClose) {
		sent = func(err error) {
			if err != nil {
				done(err)
			}
		}
	}
	generate(c, write, func() error { return awaitReceipt(conn) }, sent)
}

// once passes on only the first result.
func once(done func(error)) func(error) {
	var first sync.Once
	return func(err error) { first.Do(func() { done(err) }) }
}

func generate(c *fiber.Ctx, write func(io.Writer) error, check func() error, done func(error)) {
	r, w := io.Pipe()
	body := &generatedBody{pipe: r, check: check, done: done}
	body.writing.Go(func() { w.CloseWithError(write(w)) })
	c.Set("X-Accel-Buffering", "no")
	c.Context().SetBodyStream(&deadlineBody{body, c.Context().Conn()}, -1)
}

// generatedBody reports its result before the response ends, so that a client finds it recorded.
type generatedBody struct {
	pipe     *io.PipeReader
	writing  sync.WaitGroup
	check    func() error
	done     func(error)
	reported bool
}

func (b *generatedBody) Read(p []byte) (int, error) {
	n, err := b.pipe.Read(p)
	if err == io.EOF { // the server has flushed every earlier chunk
		b.report(b.check())
	} else if err != nil {
		b.report(err)
	}
	return n, err
}

func (b *generatedBody) Close() error {
	b.pipe.CloseWithError(errDisconnected)
	b.writing.Wait()
	b.report(errDisconnected)
	return nil
}

func (b *generatedBody) report(err error) {
	if !b.reported {
		b.reported = true
		b.done(err)
	}
}

// awaitReceipt returns nil once the client has stayed connected for settleTime with nothing left to receive.
func awaitReceipt(conn net.Conn) error {
	socket, _ := conn.(syscall.Conn)
	p, proxied := conn.(proxyConn)
	if proxied {
		socket = p.Socket()
	}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for before, since := 0, time.Now(); ; <-tick.C {
		queued, err := unsent(socket)
		if err != nil {
			return err
		}
		if queued != before {
			before, since = queued, time.Now()
		}
		switch {
		case proxied && p.Canceled():
			return errDisconnected
		case queued == 0 && time.Since(since) >= settleTime:
			return nil
		case time.Since(since) >= writeTimeout:
			return errors.New("the client stopped reading")
		}
	}
}

// unsent returns how many bytes the peer has not acknowledged or, on a Unix socket, not read. socket may be nil.
func unsent(socket syscall.Conn) (queued int, err error) {
	if socket == nil {
		return 0, nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("inspecting the connection: %w", err)
	}
	var queueErr, pollErr error
	state := []unix.PollFd{{Events: unix.POLLRDHUP}}
	err = raw.Control(func(fd uintptr) {
		queued, queueErr = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		state[0].Fd = int32(fd)
		for pollErr = unix.EINTR; pollErr == unix.EINTR; {
			_, pollErr = unix.Poll(state, 0)
		}
	})
	if state[0].Revents != 0 {
		return 0, errDisconnected
	}
	if err := cmp.Or(err, queueErr, pollErr); err != nil {
		return 0, fmt.Errorf("inspecting the connection: %w", err)
	}
	return queued, nil
}
