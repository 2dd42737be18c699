package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"

	"kiosc/cluster/wire"
)

// refusalWait is how long a connection through Docker's own proxy is watched for a refusal.
const refusalWait = 50 * time.Millisecond

// probeWait is refusalWait for Accepts. It is longer, because one false result among many probes would be final.
const probeWait = 500 * time.Millisecond

// reach is where the ports of a running Docker container are reached. A zero one is unknown.
type reach struct {
	ip    string         // its address in the project's network, for all ports; empty in ModeHost
	ports map[int]string // in ModeHost: the published ones
}

// to is the address of a port; empty where there is none.
func (r reach) to(port int) string {
	if r.ip != "" {
		return net.JoinHostPort(r.ip, strconv.Itoa(port))
	}
	return r.ports[port]
}

// addresses remembers where Docker containers are reached, so that a proxied connection asks Docker nothing, and is
// made also while Docker doesn't answer. All that Docker tells of a container is remembered until something happens to
// it.
type addresses struct {
	mu sync.Mutex
	of map[string]reach // by Docker id
	// proven is where something was seen to listen behind Docker's proxy, by Docker id.
	proven  map[string]string
	forgets uint64 // how often something was forgotten
}

func (a *addresses) get(dockerID string) reach {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.of[dockerID]
}

// before is for put, which wants to know when Docker was asked.
func (a *addresses) before() (forgets uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.forgets
}

// put does nothing if something was forgotten since before: what Docker has told may be of before that.
func (a *addresses) put(dockerID string, at reach, before uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if before != a.forgets {
		return
	}
	if a.of == nil {
		a.of = make(map[string]reach)
	}
	a.of[dockerID] = at
}

// prove notes that something listens at an address of a Docker container.
func (a *addresses) prove(dockerID, hostPort string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.proven == nil {
		a.proven = make(map[string]string)
	}
	a.proven[dockerID] = hostPort
}

func (a *addresses) isProven(dockerID, hostPort string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.proven[dockerID] == hostPort
}

func (a *addresses) forget(dockerID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.forgets++
	delete(a.of, dockerID)
	delete(a.proven, dockerID)
}

func (a *addresses) forgetAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.forgets++
	clear(a.of)
	clear(a.proven)
}

// Dial connects to a TCP port of a running Docker container of this cluster.
func (e *Engine) Dial(ctx context.Context, dockerID string, port int) (net.Conn, error) {
	if known := e.addresses.get(dockerID).to(port); known != "" {
		conn, err := e.connectTo(ctx, dockerID, known)
		if err == nil || ctx.Err() != nil {
			return conn, explainDial(err, port)
		}
		// What is remembered may be out of date; Docker knows, if it answers.
		now, askErr := e.address(ctx, dockerID, port)
		switch {
		case errors.Is(askErr, ErrUnavailable):
			return nil, explainDial(err, port)
		case askErr != nil:
			return nil, askErr
		}
		conn, err = e.connectTo(ctx, dockerID, now)
		return conn, explainDial(err, port)
	}
	at, err := e.address(ctx, dockerID, port)
	if err != nil {
		return nil, err
	}
	conn, err := e.connectTo(ctx, dockerID, at)
	return conn, explainDial(err, port)
}

// Accepts reports whether a port of a running Docker container accepts connections. Unlike Dial, it does not query
// Docker after a refusal, so it can be called frequently. An error means that the port's address is unknown.
func (e *Engine) Accepts(ctx context.Context, dockerID string, port int) (ok bool, err error) {
	at := e.addresses.get(dockerID).to(port)
	if at == "" {
		if at, err = e.address(ctx, dockerID, port); err != nil {
			return false, err
		}
	}
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", at)
	if err != nil {
		return false, nil
	}
	defer conn.Close()
	return e.mode != ModeHost || !closedWithin(conn, probeWait), nil
}

func explainDial(err error, port int) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, ErrRefused):
		return ErrRefused
	}
	return fmt.Errorf("connecting to the container's port %d: %w", port, err)
}

// connectTo connects. A published port always accepts: Docker's proxy listens there, and closes the connection at once
// if nothing listens in the container. So the first connection is watched for that.
func (e *Engine) connectTo(ctx context.Context, dockerID, hostPort string) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: wire.Probes}
	conn, err := dialer.DialContext(ctx, "tcp", hostPort)
	if err != nil {
		return nil, err
	}
	if e.mode == ModeHost && !e.addresses.isProven(dockerID, hostPort) {
		if closedWithin(conn, refusalWait) {
			conn.Close()
			return nil, ErrRefused
		}
		e.addresses.prove(dockerID, hostPort)
	}
	return conn, nil
}

// closedWithin looks at the first byte without taking it.
func closedWithin(conn net.Conn, wait time.Duration) (closed bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	tcp.SetReadDeadline(time.Now().Add(wait))
	defer tcp.SetReadDeadline(time.Time{})
	raw.Read(func(fd uintptr) bool {
		var first [1]byte
		n, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
		if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR) {
			return false
		}
		closed = err != nil || n == 0
		return true
	})
	return closed
}

// address asks Docker where a port is reached.
func (e *Engine) address(ctx context.Context, dockerID string, port int) (string, error) {
	info, err := e.inspect(ctx, dockerID)
	if err != nil {
		return "", err
	}
	at := e.reachOf(info).to(port)
	switch {
	case !info.State.Running || info.State.Paused:
		return "", ErrNotRunning
	case at == "" && e.mode == ModeDockerShared:
		return "", fmt.Errorf("the Docker container has no IP address in the network %s",
			e.networkName(info.Config.Labels[labelProject]))
	case at == "":
		return "", fmt.Errorf("port %d of the Docker container is not published on its host; restart the app", port)
	}
	return at, nil
}

// reachOf reads where the ports of a Docker container are reached; the zero reach where it doesn't run.
func (e *Engine) reachOf(info container.InspectResponse) (r reach) {
	if !info.State.Running || info.State.Paused || info.NetworkSettings == nil {
		return r
	}
	if e.mode == ModeDockerShared {
		r.ip, _ = e.reachedAt(info)
		return r
	}
	r.ports = make(map[int]string)
	for port, bindings := range info.NetworkSettings.Ports {
		if port.Proto() == "tcp" && len(bindings) > 0 {
			r.ports[port.Int()] = net.JoinHostPort("127.0.0.1", bindings[0].HostPort)
		}
	}
	return r
}
