package handoff_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/handoff"
	"kiosc/cluster/wire"
)

// patience is how long a condition may take to come true on a loaded machine.
const patience = 30 * time.Second

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	require.Eventually(t, ok, patience, 5*time.Millisecond, what)
}

// app accepts connections, each of which the test gets.
func app(t *testing.T) (address string, accepted <-chan net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	conns := make(chan net.Conn, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conns <- conn
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
		for len(conns) > 0 {
			(<-conns).Close()
		}
	})
	return l.Addr().String(), conns
}

// pair is a manager that an agent has connected with.
type pair struct {
	*testing.T
	listener   *handoff.Listener
	invitation *handoff.Invitation
	stopAgent  func()
	end        context.CancelFunc // the agent's for all connections, as when its lease is over
}

func listen(t *testing.T) *handoff.Listener {
	t.Helper()
	dir, err := os.MkdirTemp("", "kiosc") // the path of a socket is short
	require.NoError(t, err)
	l, err := handoff.Listen(filepath.Join(dir, "apps.sock"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- l.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
		require.NoError(t, os.Remove(dir), "the socket is gone")
	})
	return l
}

// connect has an agent hand over connections to address.
func connect(t *testing.T, address string) *pair {
	t.Helper()
	l := listen(t)
	p := &pair{T: t, listener: l, invitation: l.Invite()}
	sender, err := handoff.Connect(t.Context(), p.invitation.Offer)
	require.NoError(t, err)
	leased, end := context.WithCancel(context.Background())
	p.end = end
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		sender.Serve(ctx, 10, func(ctx context.Context, to wire.ProxyHeader, give handoff.SendFunc) {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				give(nil, &wire.ProxyAnswer{Refused: true, Error: err.Error(), Listening: []string{"127.0.0.1:1"}})
				return
			}
			socket := give(conn.(*net.TCPConn), &wire.ProxyAnswer{})
			if socket == nil {
				return
			}
			defer socket.End()
			select {
			case <-ctx.Done():
			case <-leased.Done():
			}
		})
	}()
	p.stopAgent = func() {
		cancel()
		<-done
	}
	t.Cleanup(func() {
		p.stopAgent()
		end()
	})
	eventually(t, "the agent is connected", func() bool { return p.invitation.Receiver() != nil })
	return p
}

func (p *pair) dial() *handoff.Conn {
	p.Helper()
	conn, answer, err := p.invitation.Receiver().Dial(p.Context(), wire.ProxyHeader{Port: 80})
	require.NoError(p, err)
	require.Equal(p, &wire.ProxyAnswer{}, answer)
	p.Cleanup(conn.Kill)
	conn.SetDeadline(time.Now().Add(patience))
	return conn
}

// sockets counts this process's.
func sockets(t *testing.T) (n int) {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	for _, f := range files {
		if to, err := os.Readlink("/proc/self/fd/" + f.Name()); err == nil && strings.HasPrefix(to, "socket:") {
			n++
		}
	}
	return n
}

func TestConnectionsPassAsSockets(t *testing.T) {
	address, apps := app(t)
	p := connect(t, address)
	before := sockets(t)
	conn := p.dial()
	at := <-apps
	require.Equal(t, at.LocalAddr().String(), conn.RemoteAddr().String(), "nobody is between manager and app")
	require.True(t, conn.Quiet())
	_, err := at.Write([]byte("hello"))
	require.NoError(t, err)
	require.NoError(t, conn.Wait())
	require.False(t, conn.Quiet())
	piece, err := conn.Next()
	require.NoError(t, err)
	require.Equal(t, "hello", string(piece))
	conn.Release()

	_, err = conn.Write([]byte("bye"))
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	said, err := io.ReadAll(at)
	require.NoError(t, err)
	require.Equal(t, "bye", string(said), "the app hears the rest, and the end")
	require.NoError(t, at.Close())
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, net.ErrClosed)
	eventually(t, "no descriptor is left", func() bool { return sockets(t) == before })
}

func TestAnAppThatRefuses(t *testing.T) {
	p := connect(t, "127.0.0.1:1")
	conn, answer, err := p.invitation.Receiver().Dial(t.Context(), wire.ProxyHeader{})
	require.NoError(t, err)
	require.Nil(t, conn)
	require.True(t, answer.Refused)
	require.Equal(t, []string{"127.0.0.1:1"}, answer.Listening)
}

// TestTheAgentEndsConnections that it has handed over, as it does when its lease is over, and as happens when it dies.
// For the manager that must be no end of what the app says.
func TestTheAgentEndsConnections(t *testing.T) {
	for name, end := range map[string]func(*pair){
		"with its lease": func(p *pair) { p.end() },
		"with itself":    func(p *pair) { p.stopAgent() },
	} {
		t.Run(name, func(t *testing.T) {
			address, apps := app(t)
			p := connect(t, address)
			conn := p.dial()
			at := <-apps
			defer at.Close()
			ended := make(chan error, 1)
			go func() {
				_, err := conn.Read(make([]byte, 1))
				ended <- err
			}()
			end(p)
			err := <-ended
			require.Error(t, err)
			require.NotErrorIs(t, err, io.EOF)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
			_, err = conn.Read(make([]byte, 1))
			require.Error(t, err)
			require.NotErrorIs(t, err, io.EOF, "nor later")
			at.SetDeadline(time.Now().Add(patience))
			_, err = at.Read(make([]byte, 1))
			require.Error(t, err)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the app hears of it")
		})
	}
}

// TestAnInvitationThatIsOver ends what it has led to, and leads to nothing more.
func TestAnInvitationThatIsOver(t *testing.T) {
	address, _ := app(t)
	p := connect(t, address)
	conn := p.dial()
	p.invitation.Withdraw()
	_, err := conn.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, io.EOF)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = handoff.Connect(t.Context(), p.invitation.Offer)
	require.ErrorContains(t, err, "does not respond")
}

// TestADialThatIsGivenUp leaves nothing behind, at whatever moment that is.
func TestADialThatIsGivenUp(t *testing.T) {
	address, apps := app(t)
	p := connect(t, address)
	before := sockets(t)
	for i := range 200 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*5*time.Microsecond)
		conn, _, err := p.invitation.Receiver().Dial(ctx, wire.ProxyHeader{})
		cancel()
		if err == nil && conn != nil { // or the agent has as many as it may
			conn.Kill()
		}
	}
	eventually(t, "no descriptor is left", func() bool {
		for len(apps) > 0 {
			(<-apps).Close()
		}
		return sockets(t) == before
	})
	p.dial()
}

func TestAnAgentHasABound(t *testing.T) {
	address, _ := app(t)
	p := connect(t, address)
	for range 10 {
		p.dial()
	}
	conn, answer, err := p.invitation.Receiver().Dial(t.Context(), wire.ProxyHeader{})
	require.NoError(t, err)
	require.Nil(t, conn)
	require.Equal(t, "The Docker host has too many connections to apps.", answer.Error)
}

// TestStrangersGetNothing from the manager's socket.
func TestStrangersGetNothing(t *testing.T) {
	address, _ := app(t)
	p := connect(t, address)
	offer := p.invitation.Offer
	wrong := make([]byte, len(offer.Secret))
	rand.Read(wrong)
	var secret, request bytes.Buffer
	require.NoError(t, wire.Write(&secret, &wire.HandoffHello{Secret: wrong}))
	require.NoError(t, wire.Write(&request, &wire.HandoffRequest{ID: 1, To: &wire.ProxyHeader{}}))
	for what, says := range map[string][]byte{
		"a wrong secret": secret.Bytes(),
		"a request":      request.Bytes(),
		"nonsense":       []byte("GET / HTTP/1.1\r\n\r\n"),
	} {
		conn, err := net.Dial("unixpacket", offer.Path)
		require.NoError(t, err)
		_, err = conn.Write(says)
		require.NoError(t, err)
		conn.SetDeadline(time.Now().Add(patience))
		n, err := conn.Read(make([]byte, 1))
		require.Zero(t, n, what)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, what)
		conn.Close()
	}
	p.dial()
}

// TestAnAgentTrustsNoPath that anybody but the manager can have put there.
func TestAnAgentTrustsNoPath(t *testing.T) {
	require.Zero(t, os.Geteuid(), "only root can give a file to another user: run the tests as root")
	for name, c := range map[string]struct {
		change func(t *testing.T, offer *wire.HandoffOffer)
		err    string
	}{
		"another machine": {func(_ *testing.T, o *wire.HandoffOffer) { o.Boot = "another" },
			"the agent runs on another machine"},
		"nothing is there": {func(_ *testing.T, o *wire.HandoffOffer) { o.Path += "x" }, "share its directory"},
		"another user's": {func(t *testing.T, o *wire.HandoffOffer) {
			require.NoError(t, os.Lchown(o.Path, 12345, -1))
		}, "is owned by user 12345"},
		"a directory for all": {func(t *testing.T, o *wire.HandoffOffer) {
			require.NoError(t, os.Chmod(filepath.Dir(o.Path), 0o777))
		}, "is writable by"},
		"another user listens": {func(_ *testing.T, o *wire.HandoffOffer) { o.User = 12345 },
			"socket runs as user 0"},
	} {
		t.Run(name, func(t *testing.T) {
			offer := listen(t).Invite().Offer
			c.change(t, offer)
			_, err := handoff.Connect(t.Context(), offer)
			require.ErrorContains(t, err, c.err)
		})
	}
}

// TestNoDescriptorIsInherited has another program started while connections are open.
func TestNoDescriptorIsInherited(t *testing.T) {
	address, _ := app(t)
	connect(t, address).dial()
	files, err := os.ReadDir("/proc/self/fdinfo")
	require.NoError(t, err)
	for _, f := range files {
		info, err := os.ReadFile("/proc/self/fdinfo/" + f.Name())
		to, linkErr := os.Readlink("/proc/self/fd/" + f.Name())
		if err != nil || linkErr != nil || !strings.HasPrefix(to, "socket:") {
			continue
		}
		_, rest, _ := strings.Cut(string(info), "flags:\t")
		text, _, _ := strings.Cut(rest, "\n")
		flags, err := strconv.ParseInt(text, 8, 64)
		require.NoError(t, err)
		require.NotZero(t, flags&syscall.O_CLOEXEC, to)
	}
}
