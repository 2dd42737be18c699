package managertest

import (
	"io"
	"net"
	"time"
)

// lingerTimeout limits how long a closed connection still accepts a request body.
const lingerTimeout = 2 * time.Second

// lingeringListener closes connections as the manager's proxy does. Without that, a client that is still sending a
// rejected upload gets a connection reset instead of the response.
type lingeringListener struct{ net.Listener }

func (l lingeringListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		return lingeringConn{tcp}, nil
	}
	return conn, err
}

type lingeringConn struct{ *net.TCPConn }

func (c lingeringConn) Close() error {
	if c.CloseWrite() == nil && c.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
		_, _ = io.Copy(io.Discard, c.TCPConn) // ends when the client closes, or at the deadline
	}
	return c.TCPConn.Close()
}
