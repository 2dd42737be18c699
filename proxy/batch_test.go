package proxy_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/proxy"
)

// batched returns both ends of a TLS connection whose server batches its writes.
func batched(t *testing.T) (server, client *tls.Conn, pending func() bool) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	raw, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	require.NoError(t, raw.SetDeadline(time.Now().Add(time.Minute)))
	conn, err := proxy.ListenTLS(ln, secret(t), nil).Accept()
	require.NoError(t, err)
	server, client = conn.(*tls.Conn), tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
	var handshake sync.WaitGroup
	handshake.Go(func() { assert.NoError(t, server.Handshake()) })
	require.NoError(t, client.Handshake())
	handshake.Wait()
	pending, wait := proxy.Batching(server)
	t.Cleanup(func() {
		raw.Close()
		server.Close()
		wait()
		require.False(t, pending(), "a closed connection keeps its batch")
	})
	return server, client, pending
}

func random(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

// segments counts the TCP segments with data that a client has received.
func segments(t *testing.T, client *tls.Conn) (n int) {
	t.Helper()
	raw, err := client.NetConn().(syscall.Conn).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		require.NoError(t, err)
		n = int(info.Data_segs_in)
	}))
	return n
}

func TestHTTP2_SmallResponseIsOneSegment(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // an idle processor would send each frame immediately
	v := overHTTP2(t)
	url := v.before(t, httpApp(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "small") }))
	var conn *tls.Conn
	transport := v.client.Transport.(speaker)
	transport.DialTLSContext = func(_ context.Context, network, addr string) (net.Conn, error) {
		var err error
		conn, err = tls.Dial(network, addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
		return conn, err
	}
	v.get(t, url+base+"/")
	const requests = 200
	before := segments(t, conn)
	for range requests {
		v.get(t, url+base+"/")
	}
	require.Less(t, segments(t, conn)-before, requests*3/2, "headers and body are sent separately")
}

func TestHTTP2_ConcurrentDownloadsStayIntact(t *testing.T) {
	v := overHTTP2(t)
	content := random(3 << 20)
	url := v.before(t, httpApp(t, func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.RawQuery)
		_, _ = w.Write(content[:size])
	}))
	var all sync.WaitGroup
	for size := len(content); size > 0; size /= 3 {
		all.Go(func() {
			resp, err := v.client.Get(fmt.Sprint(url, base, "/?", size))
			if !assert.NoError(t, err) {
				return
			}
			defer resp.Body.Close()
			got, err := io.ReadAll(resp.Body)
			assert.NoError(t, err)
			assert.True(t, bytes.Equal(content[:size], got), "%d bytes", size)
		})
	}
	all.Wait()
}

func TestBatch_CloseSendsTheLastBatch(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that Close comes before the sender
	server, client, _ := batched(t)
	_, err := io.WriteString(server, "last")
	require.NoError(t, err)
	require.NoError(t, server.Close())
	got, err := io.ReadAll(client)
	require.NoError(t, err)
	require.Equal(t, "last", string(got))
}

// A client that stops reading must block the writer, not a batch: the server would take that for sent.
func TestBatch_SlowClientHoldsNone(t *testing.T) {
	server, client, pending := batched(t)
	below := server.NetConn().(interface {
		SetWriteBuffer(int) error
		Room() int
	})
	require.NoError(t, below.SetWriteBuffer(64<<10))
	var sent []byte
	for below.Room() > 2<<10 {
		piece := random(1 << 10)
		_, err := server.Write(piece)
		require.NoError(t, err)
		sent = append(sent, piece...)
	}
	require.Eventually(t, func() bool { return !pending() }, 10*time.Second, time.Millisecond)

	rest := random(4 << 20)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		_, err := server.Write(rest)
		assert.NoError(t, err)
		server.Close()
	})
	got, err := io.ReadAll(client)
	require.NoError(t, err)
	require.True(t, bytes.Equal(append(sent, rest...), got), "batched and direct writes keep their order")
}

func TestBatch_FailureReachesTheWriter(t *testing.T) {
	server, client, _ := batched(t)
	require.NoError(t, client.NetConn().(*net.TCPConn).SetLinger(0))
	require.NoError(t, client.NetConn().Close())
	require.Eventually(t, func() bool {
		_, err := io.WriteString(server, "lost")
		return err != nil
	}, 10*time.Second, time.Millisecond)
}
