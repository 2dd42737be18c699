package engine

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/docker/docker/api/types/mount"

	"kiosc/agent/helper"
)

// helperSocket bypasses Docker's attach stream, which needs about as much CPU time as the rest of a transfer. It works
// only if Docker can mount the agent's files, so it is optional.
type helperSocket struct {
	listener *net.UnixListener
	path     string
}

func (e *Engine) socketDir() string { return filepath.Join(e.cfg.StateDir, "helpers") }

// listenForHelper returns nil if the helper has to use the attach stream.
func (e *Engine) listenForHelper(name string) *helperSocket {
	if e.cfg.StateDir == "" || e.helpers.noSocket.Load() {
		return nil
	}
	socket, err := e.openHelperSocket(name)
	if err != nil {
		e.logger.Info("cannot open a socket for a helper container, so its transfer is slower", "reason", err)
	}
	return socket
}

func (e *Engine) openHelperSocket(name string) (*helperSocket, error) {
	path, err := filepath.Abs(e.socketDir())
	if err := errors.Join(err, os.MkdirAll(path, 0o700)); err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	// The real path can be too long for a socket address.
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name)})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return &helperSocket{l, filepath.Join(path, name)}, nil
}

func (s *helperSocket) mount() mount.Mount {
	return mount.Mount{Type: mount.TypeBind, Source: s.path, Target: helper.Socket, ReadOnly: true}
}

func (s *helperSocket) close() {
	s.listener.Close()
	os.Remove(s.path)
}

// removeLeftoverSockets needs e.helpers.mu.
func (e *Engine) removeLeftoverSockets() {
	if e.cfg.StateDir == "" {
		return
	}
	sockets, _ := os.ReadDir(e.socketDir())
	for _, s := range sockets {
		if e.helpers.running[s.Name()] == nil {
			os.Remove(filepath.Join(e.socketDir(), s.Name()))
		}
	}
}
