package agents

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"kiosc/cluster/wire"
)

const (
	// routeTimeout is how long an agent may take to answer by one route while there is another.
	routeTimeout = 2 * time.Second
	// startupGrace is how long a new Hub retries visitors' connections. A restarted manager can catch up and become
	// ready before agents and other managers have reconnected to it.
	startupGrace = 8 * time.Second
	startupRetry = 100 * time.Millisecond
)

var (
	// ErrNotConnected says that the Docker host has no session with any manager that can be reached.
	ErrNotConnected = errors.New("the Docker host is not connected")
	// ErrRefused says that the Docker host answered and nothing listens on the container's port. Dial's errors are a
	// *Refusal.
	ErrRefused = errors.New("nothing is listening on the container's port")
)

// answeredError is what the agent itself has said.
type answeredError struct{ text string }

func (e *answeredError) Error() string { return e.text }

// IsAnswer tells of an error of Dial's whether the Docker host itself has said so: it could be reached.
func IsAnswer(err error) bool {
	var answered *answeredError
	return errors.Is(err, ErrRefused) || errors.As(err, &answered)
}

// Open opens a stream on this manager's own session with an agent.
func (h *Hub) Open(ctx context.Context, node string, kind wire.Kind, header any) (*wire.Stream, error) {
	s := h.session(node)
	if s == nil {
		return nil, ErrNotConnected
	}
	stream, err := s.tunnel.Open(ctx, kind, header)
	if err != nil {
		return nil, fmt.Errorf("opening a stream to the Docker host: %w", err)
	}
	return stream, nil
}

// OpenVia opens a stream to an agent by one of its routes.
func (h *Hub) OpenVia(ctx context.Context, route, node string, kind wire.Kind, header any) (*wire.Stream, error) {
	if route == Direct {
		return h.Open(ctx, node, kind, header)
	}
	return h.cfg.Mesh.Relay(ctx, route, node, kind, header)
}

// Reach opens a stream to an agent, by this manager's own session or through another manager.
func (h *Hub) Reach(ctx context.Context, node string, kind wire.Kind, header any) (*wire.Stream, error) {
	return tryRoutes(ctx, h, node, func(ctx context.Context, route string) (*wire.Stream, error) {
		return h.OpenVia(ctx, route, node, kind, header)
	})
}

// Dial opens a connection to a port of a Docker container through its agent, by this manager's own session or through
// another manager.
func (h *Hub) Dial(ctx context.Context, node string, to wire.ProxyHeader) (net.Conn, error) {
	var requests *int
	if s := h.session(node); s != nil {
		requests = &s.requests
		h.visits.addRequests(requests, 1) // a stopping agent also waits for dials
		defer h.visits.addRequests(requests, -1)
	}
	open := func(bounded context.Context, route string) (connection, error) {
		conn, err := h.dial(bounded, route, node, to)
		late := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
		if route == Direct && late && ctx.Err() == nil {
			h.doubt(node)
		}
		return conn, err
	}
	conn, err := tryRoutes(ctx, h, node, open)
	for err != nil && !IsAnswer(err) && h.awaitStartup(ctx) {
		conn, err = tryRoutes(ctx, h, node, open)
	}
	if err != nil {
		return nil, err
	}
	return h.visits.enter(to.Container, requests, conn), nil
}

// awaitStartup pauses before another attempt, and reports whether the startup grace period and ctx allow one.
func (h *Hub) awaitStartup(ctx context.Context) bool {
	if time.Since(h.started) >= startupGrace {
		return false
	}
	select {
	case <-time.After(startupRetry):
		return true
	case <-ctx.Done():
		return false
	}
}

// DialUncounted is Dial for Kiosc's own requests, which Visits does not count.
func (h *Hub) DialUncounted(ctx context.Context, node string, to wire.ProxyHeader) (net.Conn, error) {
	return tryRoutes(ctx, h, node, func(bounded context.Context, route string) (connection, error) {
		return h.dial(bounded, route, node, to)
	})
}

// tryRoutes calls open for one route to the node after the other, until one leads to an answer.
func tryRoutes[T any](ctx context.Context, h *Hub, node string,
	open func(ctx context.Context, route string) (T, error)) (none T, err error) {
	routes, _ := h.Routes(node)
	err = ErrNotConnected
	for i, route := range routes {
		bounded, cancel := ctx, context.CancelFunc(func() {})
		if i < len(routes)-1 {
			bounded, cancel = context.WithTimeout(ctx, routeTimeout)
		}
		var opened T
		opened, err = open(bounded, route)
		cancel()
		if err == nil || ctx.Err() != nil || IsAnswer(err) { // another route leads to the same answer
			return opened, err
		}
	}
	return none, err
}

func (h *Hub) dial(ctx context.Context, route, node string, to wire.ProxyHeader) (connection, error) {
	if socket := h.receiver(node); route == Direct && socket != nil && !to.TLS { // an agent speaks TLS to apps
		conn, answer, err := socket.Dial(ctx, to)
		switch {
		case err == nil && conn != nil:
			return conn, nil
		case err == nil:
			return nil, refused(answer, to)
		case ctx.Err() != nil:
			return nil, waitingError(err)
		}
	}
	stream, err := h.OpenVia(ctx, route, node, wire.Proxy, to)
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		stream.SetReadDeadline(deadline)
	}
	stop := context.AfterFunc(ctx, func() { stream.SetReadDeadline(time.Unix(1, 0)) })
	answer, err := wire.ReadAs[*wire.ProxyAnswer](stream)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		err = waitingError(err)
	} else {
		err = refused(answer, to)
	}
	if err != nil {
		stream.Kill()
		return nil, err
	}
	stream.SetReadDeadline(time.Time{})
	return stream, nil
}

func waitingError(err error) error { return fmt.Errorf("waiting for the Docker host: %w", err) }

// refused is why an agent has not connected; nil where it has.
func refused(answer *wire.ProxyAnswer, to wire.ProxyHeader) error {
	switch {
	case answer.Refused:
		return refusal(to.Port, answer)
	case answer.Error == "" && to.TLS && !answer.TLS:
		return &answeredError{"its agent is too old to connect to apps with HTTPS; upgrade it"}
	case answer.Error != "":
		return &answeredError{answer.Error}
	}
	return nil
}
