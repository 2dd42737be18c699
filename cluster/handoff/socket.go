package handoff

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Socket is the agent's duplicate of a socket that it has handed over. The agent's runtime doesn't watch it, so bytes
// that pass cost the agent nothing. It must be ended with End. Its methods may be called by any goroutine.
type Socket struct {
	asked context.Context // ends with errDone when the manager has closed the connection

	mu sync.Mutex
	fd int // -1 after the end
}

// takeSocket makes a Socket of a connection, which it closes.
func takeSocket(asked context.Context, conn *net.TCPConn) (*Socket, error) {
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &Socket{asked: asked, fd: -1}
	var dupErr error
	err = raw.Control(func(fd uintptr) { s.fd, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(err, dupErr); err != nil {
		return nil, fmt.Errorf("duplicating the socket: %w", err)
	}
	return s, nil
}

// Control calls f with the descriptor, which is valid for that long.
func (s *Socket) Control(f func(fd uintptr)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	f(uintptr(s.fd))
	return nil
}

// End ends the connection for the manager and the app. Where the manager has ended it in order, what was sent to the
// app still reaches it.
func (s *Socket) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return
	}
	if !errors.Is(context.Cause(s.asked), errDone) {
		disconnect(s.fd)
	}
	unix.Close(s.fd)
	s.fd = -1
}

// disconnect resets a connection for all who have its socket. Shutting it down would look like an orderly end by the
// app to who reads from it.
func disconnect(fd int) {
	unspecified := syscall.RawSockaddrInet4{Family: syscall.AF_UNSPEC}
	syscall.RawSyscall(syscall.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&unspecified)),
		unsafe.Sizeof(unspecified))
}
