package agents

import (
	"log/slog"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kiosc/cluster/handoff"
)

// runtimeDir is shared with an agent that runs as another user or in another container, where there is such a
// directory.
const runtimeDir = "/run/kiosc"

// ListenHandoff opens the Unix socket on which local agents hand off connections to apps: in the runtime directory if
// that is writable, otherwise at path. It returns the values for Config.Handoff and Config.NoHandoff. A failure is not
// fatal, because connections then use the tunnel.
func ListenHandoff(enabled bool, path, node string, logger *slog.Logger) (_ *handoff.Listener, reason string) {
	if !enabled {
		return nil, "it is disabled by KIOSC_HANDOVER"
	}
	if unix.Access(runtimeDir, unix.W_OK) == nil {
		path = filepath.Join(runtimeDir, node+".sock")
	}
	l, err := handoff.Listen(path)
	if err != nil {
		logger.Warn("local socket handoff is unavailable for agents on this machine", "error", err)
		return nil, "the manager cannot listen on " + path + ": " + err.Error()
	}
	return l, ""
}
