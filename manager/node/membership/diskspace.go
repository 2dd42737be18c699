package membership

import (
	"time"

	"kiosc/cluster/wire"
	"kiosc/manager/node/disk"
)

// room is how much room this manager has for its data.
func (n *Nodes) room() wire.DiskRoom {
	if n.cfg.Disk == nil {
		return wire.DiskRoom{}
	}
	return n.cfg.Disk.Room()
}

// Scarce tells whether a manager in contact has too little room for its data. All managers store everything, so what
// comes in masses has to be kept from all of them then.
func (n *Nodes) Scarce() bool {
	if n.room().Level > disk.Enough {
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
