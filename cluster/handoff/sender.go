package handoff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/wire"
)

// ErrElsewhere says that the manager runs on another machine, which no later try changes.
var ErrElsewhere = errors.New("the agent runs on another machine")

// sendTimeout bounds how long a manager may leave messages unread.
const sendTimeout = 10 * time.Second

// Sender hands connections over to one manager.
type Sender struct {
	conn *net.UnixConn

	mu    sync.Mutex
	asked map[uint64]context.CancelCauseFunc // what the manager has asked for and isn't done with
}

// Connect goes to the manager that has made an offer. The error is a clause for people.
func Connect(ctx context.Context, offer *wire.HandoffOffer) (*Sender, error) {
	if here, err := boot(); err != nil {
		return nil, fmt.Errorf("the agent cannot identify its machine: %w", err)
	} else if here != offer.Boot {
		return nil, ErrElsewhere
	}
	if err := checkPath(offer); err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: helloTimeout}
	conn, err := dialer.DialContext(ctx, network, offer.Path)
	if err != nil {
		return nil, fmt.Errorf("the agent cannot connect to the manager's socket: %w", err)
	}
	socket := conn.(*net.UnixConn)
	if err := hello(socket, offer); err != nil {
		conn.Close()
		return nil, err
	}
	return &Sender{conn: socket, asked: make(map[uint64]context.CancelCauseFunc)}, nil
}

// checkPath makes sure that nobody but the manager's user, or root, can have put the socket where it is.
func checkPath(offer *wire.HandoffOffer) error {
	dir := filepath.Dir(offer.Path)
	for _, path := range []string{dir, offer.Path} {
		info, err := os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("the agent cannot find the manager's socket %s; share its directory with the agent",
				offer.Path)
		} else if err != nil {
			return fmt.Errorf("checking the manager's socket: %w", err)
		}
		owner := int(info.Sys().(*syscall.Stat_t).Uid)
		if owner != offer.User && owner != 0 {
			return fmt.Errorf("%s is owned by user %d instead of the manager's user %d", path, owner, offer.User)
		}
		if path == dir && info.Mode().Perm()&0o022 != 0 {
			return fmt.Errorf("%s is writable by users other than the manager's", dir)
		}
	}
	return nil
}

// hello makes sure that the manager's user has answered, and shows the secret.
func hello(conn *net.UnixConn, offer *wire.HandoffOffer) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var peer *unix.Ucred
	var credErr error
	err = raw.Control(func(fd uintptr) {
		peer, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(err, credErr); err != nil {
		return fmt.Errorf("reading the credentials of the manager's socket: %w", err)
	}
	if int(peer.Uid) != offer.User {
		return fmt.Errorf("the process listening on the manager's socket runs as user %d instead of the manager's "+
			"user %d", peer.Uid, offer.User)
	}
	conn.SetDeadline(time.Now().Add(helloTimeout))
	if err := wire.Write(conn, &wire.HandoffHello{Secret: offer.Secret}); err != nil {
		return err
	}
	if _, err := receive[*wire.HandoffHello](conn); err != nil {
		return fmt.Errorf("the manager does not respond on its socket: %w", err)
	}
	conn.SetDeadline(time.Time{})
	return nil
}

// errDone is why a manager's request ends in order.
var errDone = errors.New("the manager closed the connection")

// SendFunc hands over what a request has led to: a connection, which it takes, or none and what is wrong. The socket is
// nil where the manager didn't get any.
type SendFunc func(conn *net.TCPConn, answer *wire.ProxyAnswer) *Socket

// Serve calls serve, in a goroutine, for each connection that the manager asks for, up to most at a time. ctx of serve
// ends when the manager is done with the connection, or gone; serve must end the socket before it returns. Serve
// returns after all of these, when ctx or the manager has ended.
func (g *Sender) Serve(ctx context.Context, most int,
	serve func(ctx context.Context, to wire.ProxyHeader, give SendFunc)) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer g.conn.Close()
	stop := context.AfterFunc(ctx, func() { g.conn.Close() })
	defer stop()
	packet := make([]byte, maxPacket)
	for {
		n, err := g.conn.Read(packet)
		if err != nil {
			return err
		}
		request, err := wire.ReadAs[*wire.HandoffRequest](bytes.NewReader(packet[:n]))
		if err != nil {
			return err
		}
		if request.To == nil {
			g.end(request.ID)
			continue
		}
		ctx, full := g.begin(ctx, request.ID, most)
		if full {
			g.answer(request.ID, &wire.ProxyAnswer{Error: "The Docker host has too many connections to apps."}, -1)
			continue
		}
		running.Go(func() {
			defer g.end(request.ID)
			serve(ctx, *request.To, func(conn *net.TCPConn, answer *wire.ProxyAnswer) *Socket {
				return g.send(ctx, request.ID, conn, answer)
			})
		})
	}
}

func (g *Sender) begin(ctx context.Context, id uint64, most int) (_ context.Context, full bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.asked) >= most {
		return nil, true
	}
	ctx, g.asked[id] = context.WithCancelCause(ctx)
	return ctx, false
}

func (g *Sender) end(id uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if cancel := g.asked[id]; cancel != nil {
		cancel(errDone)
		delete(g.asked, id)
	}
}

func (g *Sender) send(ctx context.Context, id uint64, conn *net.TCPConn, answer *wire.ProxyAnswer) *Socket {
	if conn == nil {
		g.answer(id, answer, -1)
		return nil
	}
	socket, err := takeSocket(ctx, conn)
	if err != nil {
		g.answer(id, &wire.ProxyAnswer{Error: err.Error()}, -1)
		return nil
	}
	if !g.answer(id, answer, socket.fd) {
		socket.End()
		return nil
	}
	return socket
}

// answer sends an answer, with a socket where fd isn't negative. A manager that takes none is gone.
func (g *Sender) answer(id uint64, answer *wire.ProxyAnswer, fd int) bool {
	var packet bytes.Buffer
	err := wire.Write(&packet, &wire.HandoffAnswer{ID: id, ProxyAnswer: *answer})
	if err == nil {
		var rights []byte
		if fd >= 0 {
			rights = unix.UnixRights(fd)
		}
		g.conn.SetWriteDeadline(time.Now().Add(sendTimeout))
		_, _, err = g.conn.WriteMsgUnix(packet.Bytes(), rights, nil)
	}
	if err != nil {
		g.conn.Close()
	}
	return err == nil
}
