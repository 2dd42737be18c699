package agent

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// disconnectPoll is how often a connection to an app is looked at.
	disconnectPoll = 2 * time.Second
	// goneRetries is how many times in a row the kernel sends something in vain before the app counts as gone. It takes
	// some six seconds on a Docker host's own network.
	goneRetries = 5
)

// socket is what has a descriptor.
type socket interface {
	Control(f func(fd uintptr)) error
}

// closeOnDisconnect calls end once the other side of a connection is gone without a word, such as an app that has lost
// its network, while something is on its way there. Without that the kernel would go on for a quarter of an hour. Where
// nothing is on its way, probes find it out (see engine.Engine.Dial).
//
// TCP_USER_TIMEOUT would do the same, but also end a connection to an app that computes for a while before it reads on.
func closeOnDisconnect(ctx context.Context, at socket, end func()) {
	var look func()
	look = func() {
		if ctx.Err() != nil {
			return
		}
		if isDisconnected(at) {
			end()
			return
		}
		time.AfterFunc(disconnectPoll, look)
	}
	time.AfterFunc(disconnectPoll, look)
}

func isDisconnected(at socket) (gone bool) {
	_ = at.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		gone = err == nil && info.Retransmits >= goneRetries
	})
	return gone
}

// socketOf is the socket of a connection to an app.
func socketOf(conn net.Conn) (socket, error) {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secure.NetConn()
	}
	if c, ok := conn.(syscall.Conn); ok {
		return c.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
