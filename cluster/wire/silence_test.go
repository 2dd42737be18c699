package wire

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestSilent_WhilePacketsAreLost(t *testing.T) {
	l := newLink(t)
	stream, _ := l.pair(t)
	require.False(t, l.manager.Silent())
	socket, err := l.agentTCP.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)

	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	require.NoError(t, socket.Control(func(fd uintptr) {
		require.NoError(t, unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll))
	}))
	_, err = stream.Write([]byte("request"))
	require.NoError(t, err)
	require.True(t, waitFor(l.manager.Silent))

	require.NoError(t, socket.Control(func(fd uintptr) {
		require.NoError(t, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0))
	}))
	require.NoError(t, l.manager.Ping(limited(t)), "the session survives")
	require.False(t, l.manager.Silent())
}
