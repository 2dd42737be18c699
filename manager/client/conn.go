package client

import (
	"net"
	"sync"
	"time"
)

// responseGrace bounds how long a write error is held back.
const responseGrace = 2 * time.Second

// earlyResponseConn holds back a write error until reading has ended. A server that rejects an upload responds and
// closes the connection, and net/http would report the broken pipe instead of that response.
type earlyResponseConn struct {
	net.Conn
	ended chan struct{}
	end   func()
}

func withEarlyResponse(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	return &earlyResponseConn{Conn: conn, ended: ended, end: sync.OnceFunc(func() { close(ended) })}, nil
}

func (c *earlyResponseConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err != nil {
		select {
		case <-c.ended:
		case <-time.After(responseGrace):
		}
	}
	return n, err
}

func (c *earlyResponseConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		c.end()
	}
	return n, err
}

func (c *earlyResponseConn) Close() error {
	c.end()
	return c.Conn.Close()
}
