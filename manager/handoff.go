package manager

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"kiosc/cluster/handoff"
	"kiosc/manager/node/datadir"
)

// runtimeDir is shared with an agent that runs as another user or in another container, where there is such a
// directory.
const runtimeDir = "/run/kiosc"

// listenHandoff opens the Unix socket on which agents of this machine hand connections to apps over. Without it
// they go through the tunnel, so a failure ends nothing.
func (m *Manager) listenHandoff() {
	if m.cfg.NoHandoff {
		m.noHandoff = "it is turned off by KIOSC_HANDOVER"
		return
	}
	path := m.path(datadir.HandoffFile)
	if unix.Access(runtimeDir, unix.W_OK) == nil {
		path = filepath.Join(runtimeDir, m.own.Credentials.Peer().NodeID+".sock")
	}
	var err error
	if m.handoff, err = handoff.Listen(path); err != nil {
		m.noHandoff = "the manager can't listen on " + path + ": " + err.Error()
		m.cfg.Logger.Warn("agents on this machine can't hand connections over", "error", err)
	}
}
