package handoff

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// network keeps a socket together with the message that it comes with.
	network = "unixpacket"
	// helloTimeout bounds how long either side may take to say who it is.
	helloTimeout = 5 * time.Second
	// maxHellos bounds those who are awaited. Anybody on the machine can connect.
	maxHellos = 64
	bootFile  = "/proc/sys/kernel/random/boot_id"
)

// boot tells one machine, since its last start, from all others.
func boot() (string, error) {
	id, err := os.ReadFile(bootFile)
	return strings.TrimSpace(string(id)), err
}

// Listener is where a manager takes connections. Its methods may be called by any goroutine.
type Listener struct {
	socket *net.UnixListener
	boot   string

	mu      sync.Mutex
	invited map[[sha256.Size]byte]*Invitation // by the hash of its secret
}

// Listen opens the Unix socket at path, in a directory that only this process's user can write to. One that a former
// process has left there is replaced.
func Listen(path string) (*Listener, error) {
	id, err := boot()
	if err != nil {
		return nil, fmt.Errorf("identifying this machine: %w", err)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	socket, err := net.ListenUnix(network, &net.UnixAddr{Name: path, Net: network})
	if err != nil {
		return nil, err
	}
	// The agent may run as another user. Who may hand sockets over is decided by the secret.
	if err := os.Chmod(path, 0o666); err != nil {
		socket.Close()
		return nil, err
	}
	return &Listener{socket: socket, boot: id, invited: make(map[[sha256.Size]byte]*Invitation)}, nil
}

// Close removes the Unix socket. Serve does so, too.
func (l *Listener) Close() error { return l.socket.Close() }

// Serve takes the connections of agents until ctx ends, and returns after the last of them has ended.
func (l *Listener) Serve(ctx context.Context) error {
	defer l.socket.Close()
	stop := context.AfterFunc(ctx, func() { l.socket.Close() })
	defer stop()
	var running sync.WaitGroup
	defer running.Wait()
	hellos := make(chan struct{}, maxHellos)
	for {
		conn, err := l.socket.AcceptUnix()
		switch {
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			if err == nil {
				conn.Close()
			}
			return nil
		case err != nil: // there are no descriptors left, which passes
			_ = backoff.Sleep(ctx, time.Second)
			continue
		}
		select {
		case hellos <- struct{}{}:
			running.Go(func() {
				guest := l.admit(conn)
				<-hellos
				if guest != nil {
					guest.serve(ctx, conn)
				}
				conn.Close()
			})
		default:
			conn.Close()
		}
	}
}

// admit returns whose secret the other side has shown; nil for nobody's.
func (l *Listener) admit(conn *net.UnixConn) *Invitation {
	conn.SetDeadline(time.Now().Add(helloTimeout))
	hello, err := receive[*wire.HandoffHello](conn)
	if err != nil {
		return nil
	}
	l.mu.Lock()
	guest := l.invited[sha256.Sum256(hello.Secret)]
	l.mu.Unlock()
	if guest == nil || wire.Write(conn, hello) != nil {
		return nil
	}
	conn.SetDeadline(time.Time{})
	return guest
}

// Invitation is one agent's, for as long as its session lasts.
type Invitation struct {
	Offer *wire.HandoffOffer

	listener *Listener
	mu       sync.Mutex
	receiver *Receiver // nil while the agent isn't connected
	over     bool
}

// Invite makes an offer for one session. It counts until it is withdrawn.
func (l *Listener) Invite() *Invitation {
	secret := make([]byte, sha256.Size)
	rand.Read(secret)
	i := &Invitation{listener: l, Offer: &wire.HandoffOffer{
		Boot:   l.boot,
		Path:   l.socket.Addr().String(),
		User:   os.Geteuid(),
		Secret: secret,
	}}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.invited[sha256.Sum256(secret)] = i
	return i
}

// Withdraw ends all connections that the agent has handed over.
func (i *Invitation) Withdraw() {
	i.listener.mu.Lock()
	delete(i.listener.invited, sha256.Sum256(i.Offer.Secret))
	i.listener.mu.Unlock()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.over = true
	if i.receiver != nil {
		i.receiver.conn.Close()
	}
}

// Receiver is what takes the agent's connections now; nil where nothing does.
func (i *Invitation) Receiver() *Receiver {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.receiver
}

// serve takes what the agent hands over until either side ends that. An agent that comes again replaces itself.
func (i *Invitation) serve(ctx context.Context, conn *net.UnixConn) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	r := newReceiver(conn)
	i.mu.Lock()
	before, over := i.receiver, i.over
	if !over {
		i.receiver = r
	}
	i.mu.Unlock()
	if before != nil {
		before.conn.Close()
	}
	if over {
		return
	}
	r.run()
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.receiver == r {
		i.receiver = nil
	}
}
