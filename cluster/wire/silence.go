package wire

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// A machine is silent once it has acknowledged nothing for machineSilence, despite silentRetries retransmissions.
	// Its kernel sends the acknowledgments, so they continue while its processes are starved of CPU.
	machineSilence = 1500 * time.Millisecond
	silentRetries  = 2
	// processSilence covers a frozen process, and a TCP proxy that acknowledges on behalf of a dead machine.
	processSilence = 2 * keepAliveInterval
)

// Silent reports whether the peer has stopped responding. It only queries the local kernel, and the session may still
// recover.
func (s *Session) Silent() (silent bool) {
	socket, ok := transportOf(s.conn).(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // fails only if the session has ended
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		// The kernel counts probes instead of retransmissions if it cannot send at all.
		retrying := max(info.Retransmits, info.Probes) >= silentRetries
		silent = retrying && time.Duration(info.Last_ack_recv)*time.Millisecond >= machineSilence ||
			time.Duration(info.Last_data_recv)*time.Millisecond >= processSilence
	})
	return silent
}

func transportOf(conn net.Conn) net.Conn {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if gather, ok := conn.(*gatherConn); ok {
		conn = gather.Conn
	}
	return conn
}
