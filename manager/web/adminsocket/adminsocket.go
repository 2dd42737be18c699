// Package adminsocket serves the REST API on a Unix socket in the data directory, for the CLI on a manager's host.
//
// Invariant: clients have every permission, so only the manager's user and root can connect. Both the file mode and
// the peer's credentials enforce this.
package adminsocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/api"
	"kiosc/manager/web/incoming"
)

// Listen opens the admin socket. Only the owner of the data directory may connect.
func Listen(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("removing the old admin socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("opening the admin socket: %w", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("setting the permissions of the admin socket: %w", err), l.Close())
	}
	return peerListener{l}, nil
}

// peerListener lets in only processes of this process's user and of root.
type peerListener struct{ net.Listener }

func (l peerListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || trustedPeer(conn) {
			return conn, err
		}
		conn.Close()
	}
}

func trustedPeer(conn net.Conn) bool {
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false
	}
	var peer *syscall.Ucred
	var credErr error
	err = raw.Control(func(fd uintptr) {
		peer, credErr = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	return err == nil && credErr == nil && (peer.Uid == 0 || int(peer.Uid) == os.Getuid())
}

// socketTimeout bounds how long a client of the admin socket may leave its connection unused, and the wait for requests
// under way at the end.
const socketTimeout = 30 * time.Second

// Serve serves the API until ctx is canceled, even while the cluster has no leader.
func Serve(ctx context.Context, l net.Listener, rest *api.API, cfg fiber.Config) error {
	cfg.ErrorHandler = rest.ErrorHandler(fiber.DefaultErrorHandler)
	app := fiber.New(cfg)
	app.Use(drainBody)
	rest.Register(app)
	server := incoming.Server(app)
	server.IdleTimeout, server.Logger = socketTimeout, quiet{}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	select {
	case err := <-ended:
		return fmt.Errorf("serving the admin socket: %w", err)
	case <-ctx.Done():
	}
	rest.Close()
	wait, cancel := context.WithTimeout(context.WithoutCancel(ctx), socketTimeout)
	defer cancel()
	err := server.ShutdownWithContext(wait)
	l.Close() // for a server that had yet to begin, of which Shutdown knows no listener
	<-ended
	return err
}

// drainBody reads the rest of a request that was rejected early. Otherwise the server would parse it as the next
// request, and the client would see a broken pipe instead of the response.
func drainBody(c *fiber.Ctx) error {
	err := c.Next()
	if !c.Request().IsBodyStream() || err == nil && c.Response().StatusCode() < fiber.StatusBadRequest {
		return err
	}
	c.Context().SetConnectionClose()
	// Reading a chunked body, which has no length, blocks if the handler has already reached its end.
	if c.Request().Header.ContentLength() > 0 {
		_ = c.Context().Conn().SetReadDeadline(time.Now().Add(socketTimeout))
		limit := int64(c.App().Config().BodyLimit)
		_, _ = io.CopyN(io.Discard, c.Context().RequestBodyStream(), limit) // the connection closes in any case
	}
	return err
}

// quiet drops what the server says of clients that break off.
type quiet struct{}

func (quiet) Printf(string, ...any) {}
