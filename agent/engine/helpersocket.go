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
	path, err := filepath.Abs(e.socketDir())
	if errors.Join(err, os.MkdirAll(path, 0o700)) != nil {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer dir.Close()
	// The real path can be too long for a socket address.
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name)})
	if err != nil {
		return nil
	}
	l.SetUnlinkOnClose(false)
	return &helperSocket{l, filepath.Join(path, name)}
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
