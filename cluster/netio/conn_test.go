package netio_test

import (
	"bytes"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"kiosc/cluster/netio"
)

// pair is a connection and its other side, which is package net's.
func pair(t *testing.T) (*netio.Conn, *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	far, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() {
		near.Close()
		far.Close()
	})
	return netio.New(near.(*net.TCPConn)), far.(*net.TCPConn)
}

func TestConnIsANetConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		near, far := pair(t)
		return near, netio.Of(far), func() {
			near.Close()
			far.Close()
		}, nil
	})
}

func TestConn_PassesMoreThanACallMoves(t *testing.T) {
	near, far := pair(t)
	sent := bytes.Repeat([]byte("kiosc"), 1<<20)
	go func() {
		near.Write(sent)
		near.CloseWrite()
	}()
	got, err := io.ReadAll(far)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
	go func() {
		far.Write(sent)
		far.CloseWrite()
	}()
	got, err = io.ReadAll(near)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
}

func TestConn_ExplainsErrorsAsPackageNetDoes(t *testing.T) {
	near, far := pair(t)
	require.NoError(t, near.SetReadDeadline(time.Unix(1, 0)))
	_, err := near.Read(make([]byte, 1))
	require.ErrorContains(t, err, "read tcp "+near.LocalAddr().String()+"->"+near.RemoteAddr().String()+": i/o timeout")
	require.NoError(t, near.SetReadDeadline(time.Time{}))
	require.NoError(t, far.SetLinger(0))
	require.NoError(t, far.Close())
	_, err = near.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
	require.ErrorContains(t, err, "read tcp "+near.LocalAddr().String()+"->"+near.RemoteAddr().String()+
		": read: connection reset by peer")
}

func TestConn_WriteTakesItsRoomWithoutWaiting(t *testing.T) {
	near, _ := pair(t)
	require.NoError(t, near.SetWriteDeadline(time.Now().Add(10*time.Second)))
	require.Positive(t, near.Room())
	for room := near.Room(); room > 0; room = near.Room() { // nobody reads
		_, err := near.Write(make([]byte, room))
		require.NoError(t, err)
	}
	require.NoError(t, near.Close())
	require.Zero(t, near.Room())
}
