package membership

import (
	"time"

	"kiosc/cluster/wire"
	"kiosc/manager/node/disk"
)

// diskSpace is how much room this manager has for its data.
func (n *Controller) diskSpace() wire.DiskSpace {
	if n.cfg.Disk == nil {
		return wire.DiskSpace{}
	}
	return n.cfg.Disk.Space()
}

// Scarce tells whether a manager in contact has too little room for its data. All managers store everything, so what
// comes in masses has to be kept from all of them then.
func (n *Controller) Scarce() bool {
	if n.diskSpace().Level > disk.Enough {
		return true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.heard {
		if time.Since(h.at) < contact && h.status.Disk.Level > disk.Enough {
			return true
		}
	}
	return false
}
