package wire

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"time"

	"kiosc/cluster/pki"
)

// RaftLayer carries Raft between managers over the cluster port.
type RaftLayer struct {
	credentials *pki.Credentials
	address     address
	conns       chan net.Conn
	closed      chan struct{}
	closing     sync.Once
}

// address is a host:port that others dial.
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// NewRaftLayer takes the listener's connections of Raft's protocol. The others reach this manager at advertised, a
// host:port.
func NewRaftLayer(l *Listener, credentials *pki.Credentials, advertised string) *RaftLayer {
	r := &RaftLayer{
		credentials: credentials,
		address:     address(advertised),
		conns:       make(chan net.Conn),
		closed:      make(chan struct{}),
	}
	l.Handle(ALPNRaft, func(ctx context.Context, conn *tls.Conn, _ pki.Peer) {
		given := &givenConn{Conn: conn, closed: make(chan struct{})}
		select {
		case r.conns <- given: // Raft's to close from here on
			select {
			case <-given.closed:
			case <-ctx.Done():
			}
		case <-r.closed:
			conn.Close()
		case <-ctx.Done():
			conn.Close()
		}
	})
	return r
}

// givenConn tells when its new owner has closed it.
type givenConn struct {
	net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (c *givenConn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// Accept waits for another manager.
func (r *RaftLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-r.conns:
		return conn, nil
	case <-r.closed:
		return nil, net.ErrClosed
	}
}

// Dial connects to the cluster port of another manager, which must be the one with this id: managers move, and settings
// are copied.
func (r *RaftLayer) Dial(manager, to string, timeout time.Duration) (net.Conn, error) {
	config := r.credentials.ClientConfig(ALPNRaft)
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verify(state); err != nil {
			return err
		}
		if peer, err := pki.PeerFromCertificate(state.PeerCertificates[0]); err != nil || peer.NodeID != manager {
			return fmt.Errorf("the manager at %s is %s, not %s", to, peer.NodeID, manager)
		}
		return nil
	}
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: config}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return dialer.DialContext(ctx, "tcp", to)
}

// Close ends Accept. The listener stays open.
func (r *RaftLayer) Close() error {
	r.closing.Do(func() { close(r.closed) })
	return nil
}

// Addr is where the others reach this manager.
func (r *RaftLayer) Addr() net.Addr { return r.address }
