package handoff

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"kiosc/cluster/netio"
	"kiosc/cluster/wire"
)

// maxPacket bounds a message: the longest is an answer with what is wrong.
const maxPacket = 32 << 10

// ErrEnded says that no connection can be handed over at the moment. Another way may lead to the app.
var ErrEnded = errors.New("no socket was received")

// receive reads a message that comes without a socket.
func receive[T any](conn *net.UnixConn) (msg T, err error) {
	packet := make([]byte, maxPacket)
	n, err := conn.Read(packet)
	if err != nil {
		return msg, err
	}
	return wire.ReadAs[T](bytes.NewReader(packet[:n]))
}

// Receiver takes the connections that one agent hands over. Its methods may be called by any goroutine.
type Receiver struct {
	conn *net.UnixConn
	news chan struct{} // has a value when there is something to send
	done chan struct{} // closed when the agent is gone

	mu       sync.Mutex
	requests []*wire.HandoffRequest // to be sent; two for each connection at most
	waiting  map[uint64]chan delivery
	open     map[uint64]*Conn
	last     uint64 // id
	ended    bool
}

// delivery is what a request leads to. Without conn the answer has an error.
type delivery struct {
	conn   *Conn
	answer wire.ProxyAnswer
	err    error
}

func newReceiver(conn *net.UnixConn) *Receiver {
	return &Receiver{
		conn:    conn,
		news:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		waiting: make(map[uint64]chan delivery),
		open:    make(map[uint64]*Conn),
	}
}

// Dial asks the agent for a connection to an app. Without one, the answer says what the agent has found wrong, or the
// error is ctx's or ErrEnded.
func (r *Receiver) Dial(ctx context.Context, to wire.ProxyHeader) (*Conn, *wire.ProxyAnswer, error) {
	arrives := make(chan delivery, 1)
	r.mu.Lock()
	if r.ended {
		r.mu.Unlock()
		return nil, nil, ErrEnded
	}
	r.last++
	id := r.last
	r.waiting[id] = arrives
	r.request(&wire.HandoffRequest{ID: id, To: &to})
	r.mu.Unlock()
	select {
	case d := <-arrives:
		return d.conn, &d.answer, d.err
	case <-ctx.Done():
	}
	r.mu.Lock()
	_, waits := r.waiting[id]
	delete(r.waiting, id)
	if waits {
		r.request(&wire.HandoffRequest{ID: id})
	}
	r.mu.Unlock()
	if !waits {
		if d := <-arrives; d.conn != nil {
			d.conn.Kill()
		}
	}
	return nil, nil, ctx.Err()
}

// request has a message sent. r.mu is held.
func (r *Receiver) request(msg *wire.HandoffRequest) {
	r.requests = append(r.requests, msg)
	select {
	case r.news <- struct{}{}:
	default:
	}
}

// run serves the Unix socket until either side ends it. Then all connections end.
func (r *Receiver) run() {
	var sending sync.WaitGroup
	sending.Go(r.send)
	packet, control := make([]byte, maxPacket), make([]byte, unix.CmsgSpace(4))
	for r.take(packet, control) == nil {
	}
	close(r.done)
	r.conn.Close()
	sending.Wait()
	r.mu.Lock()
	r.ended = true
	open, waiting := r.open, r.waiting
	r.open, r.waiting = nil, nil
	r.mu.Unlock()
	for _, arrives := range waiting {
		arrives <- delivery{err: ErrEnded}
	}
	for _, conn := range open {
		conn.Kill()
	}
}

func (r *Receiver) send() {
	for {
		select {
		case <-r.news:
		case <-r.done:
			return
		}
		r.mu.Lock()
		requests := r.requests
		r.requests = nil
		r.mu.Unlock()
		for _, msg := range requests {
			if wire.Write(r.conn, msg) != nil {
				r.conn.Close()
				return
			}
		}
	}
}

// take receives one answer.
func (r *Receiver) take(packet, control []byte) error {
	n, oobn, _, _, err := r.conn.ReadMsgUnix(packet, control)
	if err != nil {
		return err
	}
	if n == 0 {
		return io.EOF
	}
	socket := socketIn(control[:oobn])
	answer, err := wire.ReadAs[*wire.HandoffAnswer](bytes.NewReader(packet[:n]))
	if err != nil {
		if socket != nil {
			socket.Close()
		}
		return err
	}
	d := delivery{answer: answer.ProxyAnswer}
	if answer.Error == "" && !answer.Refused {
		if d.conn = r.newConn(answer.ID, socket); d.conn == nil {
			d.err = ErrEnded // such as without a free descriptor, of which the session needs none
		}
	} else if socket != nil {
		socket.Close()
	}
	r.deliver(answer.ID, d)
	return nil
}

func (r *Receiver) deliver(id uint64, d delivery) {
	r.mu.Lock()
	arrives, waits := r.waiting[id]
	delete(r.waiting, id)
	if waits && d.conn != nil {
		r.open[id] = d.conn
	}
	if d.err != nil {
		r.request(&wire.HandoffRequest{ID: id})
	}
	r.mu.Unlock()
	switch {
	case waits:
		arrives <- d
	case d.conn != nil: // whoever has asked is gone, and the agent knows
		d.conn.Kill()
	}
}

// socketIn is the socket that has come with a message; nil for none.
func socketIn(control []byte) *os.File {
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil || len(messages) != 1 {
		return nil
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 { // there is room for one
		return nil
	}
	return os.NewFile(uintptr(fds[0]), "app")
}

// newConn makes a connection of a socket, which it closes.
func (r *Receiver) newConn(id uint64, socket *os.File) *Conn {
	if socket == nil {
		return nil
	}
	conn, err := net.FileConn(socket)
	socket.Close()
	if err != nil {
		return nil
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		conn.Close()
		return nil
	}
	_ = tcp.SetKeepAliveConfig(wire.Probes) // net has set others
	return &Conn{Conn: netio.New(tcp), pieces: wire.NewPieces(tcp), id: id, of: r}
}

// leave forgets a connection that has ended, and tells the agent.
func (r *Receiver) leave(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		delete(r.open, id)
		r.request(&wire.HandoffRequest{ID: id})
	}
}
