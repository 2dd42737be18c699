package handoff

import (
	"net"
	"sync/atomic"

	"kiosc/cluster/netio"
	"kiosc/cluster/wire"
)

// Conn is a connection to an app that was handed over. It is a TCP connection with the methods of a wire.Stream, and
// like that must be ended with Close or Kill. When the agent ends it, reading fails with another error than io.EOF.
type Conn struct {
	*netio.Conn
	pieces *wire.Pieces
	id     uint64
	of     *Receiver
	ended  atomic.Bool
}

// Socket is the connection itself, whose bytes the kernel can move.
func (c *Conn) Socket() *net.TCPConn { return c.TCPConn }

// Next waits for what comes together, up to 64 KiB. That is valid until the reader calls Next or Release, which it
// must.
func (c *Conn) Next() ([]byte, error) { return c.pieces.Next() }

// Release gives back what Next has returned.
func (c *Conn) Release() { c.pieces.Release() }

// Close ends the connection. What was written still reaches the app, which hears of the end once the agent has closed
// its duplicate.
func (c *Conn) Close() error {
	if c.ended.Swap(true) {
		return nil
	}
	err := c.Conn.Close()
	c.of.leave(c.id)
	return err
}

// Kill ends the connection at once: calls that wait return.
func (c *Conn) Kill() { _ = c.Close() }
