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
		return nil, "it is turned off by KIOSC_HANDOVER"
	}
	if unix.Access(runtimeDir, unix.W_OK) == nil {
		path = filepath.Join(runtimeDir, node+".sock")
	}
	l, err := handoff.Listen(path)
	if err != nil {
		logger.Warn("agents on this machine can't hand connections over", "error", err)
		return nil, "the manager can't listen on " + path + ": " + err.Error()
	}
	return l, ""
}
