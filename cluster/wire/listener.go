package wire

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/netio"
	"kiosc/cluster/pki"
)

// The ALPN protocols.
const (
	ALPNAgent = "kiosc-agent/1"
	ALPNRaft  = "kiosc-raft/1"
	ALPNJoin  = "kiosc-join/1"
	ALPNPeer  = "kiosc-peer/1"
	// ALPNTransfer carries one job of package transfer.
	ALPNTransfer = "kiosc-transfer/1"
)

// callers tells whose certificate a protocol needs; "" for nobody's.
var callers = map[string]pki.Role{
	ALPNAgent:    pki.RoleAgent,
	ALPNRaft:     pki.RoleManager,
	ALPNJoin:     "",
	ALPNPeer:     pki.RoleManager,
	ALPNTransfer: pki.RoleAgent,
}

const (
	handshakeTimeout = 10 * time.Second
	// acceptPause follows a failure to accept, so that a lasting one doesn't fill the log.
	acceptPause = time.Second
	// maxHandshakes bounds the connections that haven't said yet who they are.
	maxHandshakes = 256
)

// Handler serves one connection and returns when it is done with it. peer is zero for protocols without a certificate.
type Handler func(ctx context.Context, conn *tls.Conn, peer pki.Peer)

// Listener is a manager's cluster port.
type Listener struct {
	net.Listener
	cluster string // its id
	config  *tls.Config
	logger  *slog.Logger

	mu       sync.Mutex
	handlers map[string]Handler
	refuses  Refuser                // nil for nobody
	open     map[*tls.Conn]pki.Peer // connections that are served
}

// Refuser says why a node is kept out whose certificate was good when it connected; nil for no reason.
type Refuser func(peer pki.Peer, certificate *x509.Certificate) error

// Listen opens the port. Connections wait until Serve.
func Listen(addr string, credentials *pki.Credentials, logger *slog.Logger) (*Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &Listener{
		Listener: l,
		cluster:  credentials.Peer().ClusterID,
		logger:   logger,
		handlers: make(map[string]Handler),
		open:     make(map[*tls.Conn]pki.Peer),
		config:   credentials.ServerConfig([]string{ALPNAgent, ALPNRaft, ALPNJoin, ALPNPeer, ALPNTransfer}),
	}, nil
}

// ErrRemoved is a Refuser's reason for a node that is no longer part of the cluster. It ends the node for good.
var ErrRemoved = errors.New("this node was removed from the cluster; to rejoin, start it with an empty data directory")

// Refuse lets f keep out nodes whose certificate is good otherwise, such as removed ones.
func (l *Listener) Refuse(f Refuser) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refuses = f
}

// Recheck ends the connections of nodes that would be refused now.
func (l *Listener) Recheck() {
	l.mu.Lock()
	refuses, open := l.refuses, maps.Clone(l.open)
	l.mu.Unlock()
	for conn, peer := range open {
		certificates := conn.ConnectionState().PeerCertificates
		if refuses == nil || len(certificates) == 0 {
			continue
		}
		if err := refuses(peer, certificates[0]); err != nil {
			l.logger.Warn("closing a node's connection", "node", peer.NodeID, "from", conn.RemoteAddr().String(),
				"reason", err)
			conn.NetConn().Close() // the clean end of TLS could be held up by the other side
		}
	}
}

// Handle says who serves a protocol. Connections of a protocol that nobody serves are closed.
func (l *Listener) Handle(protocol string, h Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers[protocol] = h
}

// Serve accepts connections until ctx ends, then closes the port and waits for all handlers.
func (l *Listener) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { // Accept returns before Close has released the port
		<-ctx.Done()
		l.Listener.Close()
	})
	room := make(chan struct{}, maxHandshakes)
	for {
		conn, err := l.Listener.Accept()
		if ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("accepting node connections: %w", err)
		}
		if err != nil { // such as too many open files; it passes
			l.logger.Warn("cannot accept a node connection", "error", err)
			_ = backoff.Sleep(ctx, acceptPause)
			continue
		}
		select {
		case room <- struct{}{}:
		default:
			conn.Close() // more strangers than there is room for
			continue
		}
		running.Add(1)
		go func() {
			defer running.Done()
			l.serve(ctx, tls.Server(&gatherConn{Conn: netio.Of(conn)}, l.config), func() { <-room })
		}()
	}
}

func (l *Listener) serve(ctx context.Context, conn *tls.Conn, known func()) {
	peer, handler, err := l.meet(ctx, conn)
	var refused *turnedAway
	if errors.As(err, &refused) {
		refused.say(ctx, conn)
	}
	known()
	if err != nil {
		l.logger.Debug("rejected a connection to the cluster port", "from", conn.RemoteAddr().String(), "error", err)
		conn.Close()
		return
	}
	handler(ctx, conn, peer)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, conn)
}

// meet completes the handshake and finds out who is there and who serves them.
func (l *Listener) meet(ctx context.Context, conn *tls.Conn) (peer pki.Peer, h Handler, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		return peer, nil, fmt.Errorf("TLS handshake: %w", err)
	}
	state := conn.ConnectionState()
	role, ok := callers[state.NegotiatedProtocol]
	if !ok {
		return peer, nil, errors.New("the client requested no Kiosc protocol")
	}
	if role != "" {
		if peer, err = pki.Verified(state, l.cluster); err != nil {
			return peer, nil, err
		}
		if peer.Role != role {
			return peer, nil, fmt.Errorf("a node with the role %s is not allowed to use %s", peer.Role, state.NegotiatedProtocol)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	h, ok = l.handlers[state.NegotiatedProtocol]
	if role != "" && l.refuses != nil {
		if err := l.refuses(peer, state.PeerCertificates[0]); err != nil {
			return peer, nil, &turnedAway{err}
		}
	}
	if !ok {
		return peer, nil, fmt.Errorf("no handler for the protocol %s", state.NegotiatedProtocol)
	}
	l.open[conn] = peer
	return peer, h, nil
}

// turnedAway is why a node with a good certificate is kept out.
type turnedAway struct{ reason error }

func (t *turnedAway) Error() string { return t.reason.Error() }

// say tells the node why, if it speaks a protocol that begins with a hello, so that it can end with that.
func (t *turnedAway) say(ctx context.Context, conn *tls.Conn) {
	if protocol := conn.ConnectionState().NegotiatedProtocol; protocol != ALPNAgent && protocol != ALPNPeer {
		return
	}
	tunnel, err := NewServerSession(conn)
	if err != nil {
		return
	}
	defer tunnel.Close()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	_, _, stream, err := tunnel.Accept(ctx)
	if err != nil {
		return
	}
	stream.SetDeadline(time.Now().Add(handshakeTimeout))
	if Write(stream, &Refusal{Reason: t.reason.Error(), Final: errors.Is(t.reason, ErrRemoved)}) == nil {
		select {
		case <-tunnel.Done(): // the node has heard it
		case <-ctx.Done():
		}
	}
}

// Reachable is where other machines reach a listener's address, host:port: one that stands for all addresses of this
// machine is replaced by a real one.
func Reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = outwardAddress()
	}
	return net.JoinHostPort(host, port)
}

// outwardAddress is this machine's first address that isn't only its own, for a port that listens on all of them.
func outwardAddress() string {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().Is4() && !prefix.Addr().IsLoopback() && !prefix.Addr().IsLinkLocalUnicast() {
			return prefix.Addr().String()
		}
	}
	return "127.0.0.1"
}
