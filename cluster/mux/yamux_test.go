package mux_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/mux"
	"kiosc/cluster/mux/hashicorp"
)

// The tests of this file are the public behaviours of github.com/hashicorp/yamux, as its own tests have them. Each runs
// with cluster/mux on either side of the library, with cluster/mux alone, and with the library alone, which shows that
// it is one.

// patience is how long a test waits for what must happen.
const patience = 30 * time.Second

// stream has the methods that users of cluster/mux need, and the library's adapter therefore has, too.
type stream interface {
	io.ReadWriter
	Next() ([]byte, error)
	Release()
	Drop() error
	Quiet() bool
	CloseWrite() error
	Reset()
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

type sessionOf[S stream] interface {
	Open(context.Context) (S, error)
	Accept() (S, error)
	Ping(context.Context) error
	Streams() int
	Done() <-chan struct{}
	Err() error
	Close() error
}

type session = sessionOf[stream]

// either makes one type of the sessions of both.
type either[S stream] struct{ sessionOf[S] }

func (e either[S]) Open(ctx context.Context) (stream, error) { return e.sessionOf.Open(ctx) }
func (e either[S]) Accept() (stream, error)                  { return e.sessionOf.Accept() }

// begin begins one side of a session.
type begin func(net.Conn, mux.Config) session

func ourClient(c net.Conn, l mux.Config) session { return either[*mux.Stream]{mux.Client(c, l)} }
func ourServer(c net.Conn, l mux.Config) session { return either[*mux.Stream]{mux.Server(c, l)} }
func theirClient(c net.Conn, l mux.Config) session {
	return either[*hashicorp.Stream]{hashicorp.Client(c, l)}
}
func theirServer(c net.Conn, l mux.Config) session {
	return either[*hashicorp.Stream]{hashicorp.Server(c, l)}
}

var pairs = []struct {
	name           string
	client, server begin
}{
	{"our client, their server", ourClient, theirServer},
	{"their client, our server", theirClient, ourServer},
	{"ours", ourClient, ourServer},
	{"theirs", theirClient, theirServer},
}

func limits() mux.Config {
	return mux.Config{
		Window:       256 << 10,
		Backlog:      64,
		KeepAlive:    time.Second,
		PingTimeout:  patience,
		OpenTimeout:  patience,
		FlushTimeout: time.Second,
	}
}

// connection is a TCP connection with itself.
func connection(t *testing.T) (client, server net.Conn) {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer port.Close()
	client, err = net.Dial("tcp", port.Addr().String())
	require.NoError(t, err)
	server, err = port.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

// withEach runs a test with all pairs of implementations, a and b being the sides in both orders.
func withEach(t *testing.T, change func(client, server *mux.Config), test func(t *testing.T, a, b session)) {
	for _, pair := range pairs {
		for _, from := range []string{"client", "server"} {
			t.Run(pair.name+", from the "+from, func(t *testing.T) {
				t.Parallel()
				near, far := connection(t)
				ofClient, ofServer := limits(), limits()
				if change != nil {
					change(&ofClient, &ofServer)
				}
				a, b := pair.client(near, ofClient), pair.server(far, ofServer)
				defer b.Close()
				defer a.Close()
				defer time.AfterFunc(2*patience, func() { near.Close() }).Stop() // ends all that still waits
				if from == "server" {
					a, b = b, a
				}
				test(t, a, b)
			})
		}
	}
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// pair is one stream, which a opens.
func pair(t *testing.T, a, b session) (near, far stream) {
	t.Helper()
	near, err := a.Open(within(t))
	require.NoError(t, err)
	far, err = b.Accept()
	require.NoError(t, err)
	return near, far
}

func eventually(t *testing.T, ok func() bool, what string) {
	t.Helper()
	require.Eventually(t, ok, patience, time.Millisecond, what)
}

// echo sends back all that comes.
func echo(far stream) error {
	if _, err := io.Copy(struct{ io.Writer }{far}, struct{ io.Reader }{far}); err != nil {
		return err
	}
	return far.CloseWrite()
}

var noise = func() []byte {
	b := make([]byte, 1<<19)
	rand.New(rand.NewSource(1)).Read(b)
	return b
}()

// exchange sends n bytes in writes of random sizes and reads them back.
func exchange(near stream, n int, seed int64) error {
	random := rand.New(rand.NewSource(seed))
	sent, back := sha256.New(), sha256.New()
	written := make(chan error, 1)
	go func() {
		for left := n; left > 0; {
			k := min(left, 1+random.Intn(1<<(1+random.Intn(18))))
			p := noise[random.Intn(len(noise)/2):][:k]
			sent.Write(p)
			if _, err := near.Write(p); err != nil {
				written <- err
				return
			}
			left -= k
		}
		written <- near.CloseWrite()
	}()
	if _, err := io.Copy(back, struct{ io.Reader }{near}); err != nil {
		return err
	}
	if err := <-written; err != nil {
		return err
	}
	if !bytes.Equal(sent.Sum(nil), back.Sum(nil)) {
		return errors.New("other bytes came back than were sent")
	}
	return nil
}

func TestYamux_ManyStreams(t *testing.T) {
	withEach(t, nil, func(t *testing.T, a, b session) {
		var all sync.WaitGroup
		for _, side := range [2][2]session{{a, b}, {b, a}} { // both open at once
			all.Go(func() {
				for i := range 50 {
					near, err := side[0].Open(context.Background())
					if err != nil {
						t.Error(err)
						return
					}
					far, err := side[1].Accept()
					if err != nil {
						t.Error(err)
						return
					}
					all.Go(func() {
						if err := echo(far); err != nil {
							t.Error(err)
						}
					})
					all.Go(func() {
						if err := exchange(near, i*i*20, int64(i)); err != nil {
							t.Error(err)
						}
					})
				}
			})
		}
		all.Wait()
		eventually(t, func() bool { return a.Streams() == 0 && b.Streams() == 0 }, "streams are left")
	})
}

func TestYamux_LargeStreams(t *testing.T) {
	for _, window := range []int{256 << 10, 4 << 20} {
		withEach(t, func(client, server *mux.Config) { client.Window, server.Window = window, 256<<10 },
			func(t *testing.T, a, b session) {
				near, far := pair(t, a, b)
				echoed := make(chan error, 1)
				go func() { echoed <- echo(far) }()
				require.NoError(t, exchange(near, 4<<20, 1))
				require.NoError(t, <-echoed)
			})
	}
}

// TestYamux_FlowControl writes to somebody who doesn't read, then reads a part.
func TestYamux_FlowControl(t *testing.T) {
	const window = 256 << 10
	withEach(t, nil, func(t *testing.T, a, b session) {
		near, far := pair(t, a, b)
		payload := noise[:window]
		n, err := near.Write(payload)
		require.NoError(t, err, "a whole window needs no reader")
		require.Equal(t, window, n)
		require.NoError(t, near.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
		n, err = near.Write([]byte("x"))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "one byte more does")
		require.Zero(t, n)
		require.NoError(t, near.SetWriteDeadline(time.Time{}))

		other, otherFar := pair(t, a, b) // isn't held up
		go echo(otherFar)
		require.NoError(t, exchange(other, 1000, 1))

		got := make([]byte, window)
		_, err = io.ReadFull(far, got[:window/2+1])
		require.NoError(t, err)
		n, err = near.Write(payload[:window/2]) // the half that was read
		require.NoError(t, err)
		require.Equal(t, window/2, n)
		_, err = io.ReadFull(far, got[window/2+1:])
		require.NoError(t, err)
		require.True(t, bytes.Equal(payload, got))
	})
}

func TestYamux_HalfClose(t *testing.T) {
	withEach(t, nil, func(t *testing.T, a, b session) {
		near, far := pair(t, a, b)
		_, err := near.Write([]byte("question"))
		require.NoError(t, err)
		require.NoError(t, near.CloseWrite())
		_, err = near.Write([]byte("more"))
		require.ErrorIs(t, err, net.ErrClosed)
		got, err := io.ReadAll(far)
		require.NoError(t, err)
		require.Equal(t, "question", string(got))
		for range 3 { // the other direction goes on
			_, err = far.Write([]byte("answer"))
			require.NoError(t, err)
			_, err = io.ReadFull(near, got[:6])
			require.NoError(t, err)
			require.Equal(t, "answer", string(got[:6]))
		}
		require.Equal(t, 1, a.Streams())
		require.NoError(t, far.CloseWrite())
		_, err = near.Read(got)
		require.Equal(t, io.EOF, err)
		eventually(t, func() bool { return a.Streams() == 0 && b.Streams() == 0 }, "the stream is left")
	})
}

// TestYamux_EndBeforeAccept ends and resets streams that nobody has accepted yet, which must give their places back.
func TestYamux_EndBeforeAccept(t *testing.T) {
	withEach(t, func(client, server *mux.Config) { client.Backlog, server.Backlog = 8, 8 },
		func(t *testing.T, a, b session) {
			for i := range 32 {
				near, err := a.Open(within(t))
				require.NoError(t, err)
				if i%2 == 0 {
					_, err = near.Write([]byte("x"))
					require.NoError(t, err)
					require.NoError(t, near.CloseWrite())
				} else {
					near.Reset()
				}
				far, err := b.Accept()
				require.NoError(t, err)
				got, err := io.ReadAll(far)
				if i%2 == 0 {
					require.NoError(t, err)
					require.Equal(t, "x", string(got))
				} else {
					require.ErrorIs(t, err, mux.ErrReset)
				}
				_ = far.CloseWrite()
			}
			eventually(t, func() bool { return a.Streams() == 0 && b.Streams() == 0 }, "streams are left")
		})
}

func TestYamux_Resets(t *testing.T) {
	withEach(t, nil, func(t *testing.T, a, b session) {
		for i := range 20 {
			near, far := pair(t, a, b)
			if i%2 == 1 {
				near, far = far, near
			}
			failed := make(chan error, 2)
			go func() { _, err := far.Read(make([]byte, 1)); failed <- err }()
			go func() { _, err := far.Write(make([]byte, 1<<20)); failed <- err }()
			if i%3 == 0 { // while something is under way
				_, err := near.Read(make([]byte, 1))
				require.NoError(t, err)
			}
			near.Reset()
			require.ErrorIs(t, <-failed, mux.ErrReset)
			require.ErrorIs(t, <-failed, mux.ErrReset)
			_, err := near.Read(make([]byte, 1))
			require.ErrorIs(t, err, net.ErrClosed)
			_, err = near.Write([]byte("x"))
			require.ErrorIs(t, err, net.ErrClosed)
		}
		eventually(t, func() bool { return a.Streams() == 0 && b.Streams() == 0 }, "streams are left")
		near, far := pair(t, a, b) // the session goes on
		go echo(far)
		require.NoError(t, exchange(near, 100_000, 1))
	})
}

// TestYamux_Backlog opens as many streams as may wait; the next one waits until one of them is accepted.
func TestYamux_Backlog(t *testing.T) {
	const backlog = 5
	withEach(t, func(client, server *mux.Config) { client.Backlog, server.Backlog = backlog, backlog },
		func(t *testing.T, a, b session) {
			for range backlog {
				near, err := a.Open(within(t))
				require.NoError(t, err)
				_, err = near.Write([]byte("before it is accepted"))
				require.NoError(t, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
			defer cancel()
			_, err := a.Open(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			for range backlog {
				_, err := b.Accept()
				require.NoError(t, err)
			}
			_, err = a.Open(within(t))
			require.NoError(t, err)
		})
}

// TestYamux_BacklogExceeded has the opening side let more streams wait than the other one takes.
func TestYamux_BacklogExceeded(t *testing.T) {
	for _, pair := range pairs {
		t.Run(pair.name, func(t *testing.T) {
			near, far := connection(t)
			few := limits()
			few.Backlog = 3
			a, b := pair.client(near, limits()), pair.server(far, few)
			defer b.Close()
			defer a.Close()
			var opened []stream
			for range 5 {
				st, err := a.Open(within(t))
				require.NoError(t, err)
				opened = append(opened, st)
			}
			for _, refused := range opened[few.Backlog:] {
				_, err := refused.Read(make([]byte, 1))
				require.ErrorIs(t, err, mux.ErrReset)
			}
			eventually(t, func() bool { return a.Streams() == few.Backlog }, "refused streams are left")
			for range few.Backlog {
				_, err := b.Accept()
				require.NoError(t, err)
			}
		})
	}
}

func TestYamux_Deadlines(t *testing.T) {
	withEach(t, nil, func(t *testing.T, a, b session) {
		near, far := pair(t, a, b)
		failed := make(chan error, 1)
		go func() { _, err := near.Read(make([]byte, 1)); failed <- err }()
		require.NoError(t, near.SetReadDeadline(time.Now().Add(10*time.Millisecond))) // of one who waits, or will
		require.ErrorIs(t, <-failed, os.ErrDeadlineExceeded)
		require.NoError(t, near.SetReadDeadline(time.Time{}))
		require.True(t, near.Quiet())
		_, err := far.Write([]byte("x"))
		require.NoError(t, err)
		_, err = near.Read(make([]byte, 1))
		require.NoError(t, err)
	})
}

// TestYamux_EndOfTheSession ends it under open streams, with what was written before still to be read.
func TestYamux_EndOfTheSession(t *testing.T) {
	withEach(t, nil, func(t *testing.T, a, b session) {
		near, far := pair(t, a, b)
		waits, _ := pair(t, b, a)
		_, err := near.Write([]byte("last words"))
		require.NoError(t, err)
		eventually(t, func() bool { return !far.Quiet() }, "it doesn't arrive")
		require.NoError(t, a.Close())
		select {
		case <-b.Done():
		case <-time.After(patience):
			t.Fatal("the other side doesn't notice")
		}
		got, err := io.ReadAll(far)
		require.ErrorIs(t, err, mux.ErrClosed)
		require.Equal(t, "last words", string(got))
		_, err = waits.Read(make([]byte, 1))
		require.ErrorIs(t, err, mux.ErrClosed)
		_, err = b.Open(within(t))
		require.ErrorIs(t, err, mux.ErrClosed)
		_, err = b.Accept()
		require.Error(t, err)
		require.Error(t, b.Ping(within(t)))
		require.ErrorIs(t, b.Err(), mux.ErrClosed)
	})
}

func TestYamux_PeerThatAcceptsNothing(t *testing.T) {
	change := func(client, server *mux.Config) {
		client.KeepAlive, client.OpenTimeout = 10*time.Millisecond, 50*time.Millisecond
		server.KeepAlive, server.OpenTimeout = client.KeepAlive, client.OpenTimeout
	}
	withEach(t, change, func(t *testing.T, a, b session) {
		near, err := a.Open(within(t))
		require.NoError(t, err)
		_, err = near.Read(make([]byte, 1))
		require.ErrorIs(t, err, mux.ErrClosed)
	})
}

// deadEnd is a connection that can lose everything from some moment on, as one to a host without power does.
type deadEnd struct {
	net.Conn
	sent atomic.Int64
	dead atomic.Bool
}

func (d *deadEnd) Write(p []byte) (int, error) {
	if d.dead.Load() {
		return len(p), nil
	}
	d.sent.Add(int64(len(p)))
	return d.Conn.Write(p)
}

func TestYamux_KeepAlive(t *testing.T) {
	for _, pair := range pairs {
		t.Run(pair.name, func(t *testing.T) {
			t.Parallel()
			client, server := connection(t)
			near, far := &deadEnd{Conn: client}, &deadEnd{Conn: server}
			often := limits()
			often.KeepAlive = 5 * time.Millisecond
			a, b := pair.client(near, often), pair.server(far, often)
			defer b.Close()
			defer a.Close()
			const questionAndAnswer = 24
			eventually(t, func() bool { return min(near.sent.Load(), far.sent.Load()) > 10*questionAndAnswer },
				"no signs of life")
			require.NoError(t, a.Err())
			require.NoError(t, b.Err())
			require.NoError(t, a.Ping(within(t)))
			require.NoError(t, b.Ping(within(t)))
		})
		t.Run(pair.name+", without power", func(t *testing.T) {
			t.Parallel()
			client, server := connection(t)
			near, far := &deadEnd{Conn: client}, &deadEnd{Conn: server}
			impatient := limits()
			impatient.KeepAlive, impatient.PingTimeout, impatient.FlushTimeout = 5*time.Millisecond,
				200*time.Millisecond, 10*time.Millisecond
			a, b := pair.client(near, impatient), pair.server(far, impatient)
			defer b.Close()
			defer a.Close()
			near.dead.Store(true)
			far.dead.Store(true)
			for _, side := range []session{a, b} {
				select {
				case <-side.Done():
				case <-time.After(patience):
					t.Fatal("nobody notices")
				}
			}
		})
	}
}

// TestYamux_GoAway has the library take no more streams. Those that are open go on, and it may open more.
func TestYamux_GoAway(t *testing.T) {
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	for name, begin := range map[string]func(near, far net.Conn) (session, *yamux.Session, error){
		"our client": func(near, far net.Conn) (session, *yamux.Session, error) {
			theirs, err := yamux.Server(far, config)
			return ourClient(near, limits()), theirs, err
		},
		"our server": func(near, far net.Conn) (session, *yamux.Session, error) {
			theirs, err := yamux.Client(near, config)
			return ourServer(far, limits()), theirs, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			ours, theirs, err := begin(connection(t))
			require.NoError(t, err)
			defer theirs.Close()
			defer ours.Close()
			near, err := ours.Open(within(t))
			require.NoError(t, err)
			far, err := theirs.AcceptStream()
			require.NoError(t, err)
			require.NoError(t, theirs.GoAway())
			_, err = theirs.Ping() // comes behind it
			require.NoError(t, err)
			_, err = ours.Open(within(t))
			require.ErrorContains(t, err, "accepts no more streams")
			go func() {
				_, _ = io.Copy(struct{ io.Writer }{far}, struct{ io.Reader }{far})
				far.Close()
			}()
			require.NoError(t, exchange(near, 1<<20, 1))
			opened, err := theirs.OpenStream()
			require.NoError(t, err)
			accepted, err := ours.Accept()
			require.NoError(t, err)
			_, err = opened.Write([]byte("x"))
			require.NoError(t, err)
			_, err = accepted.Read(make([]byte, 1))
			require.NoError(t, err)
		})
	}
}
