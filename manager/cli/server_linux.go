package cli

import (
	"github.com/spf13/cobra"

	"kiosc/agent"
	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// featureLevel is the highest feature level that a manager of this binary supports.
const featureLevel = int(state.KnownLevel)

// stuck are the errors that starting a node again doesn't end.
var stuck = []error{wire.ErrRemoved, state.ErrNewer, consensus.ErrLost, pki.ErrIdentity, pki.ErrKeys,
	agent.ErrNoManagers}

// serverCommands run a node or read its data. server_other.go has their counterparts for other platforms.
func serverCommands() []*cobra.Command {
	return []*cobra.Command{newSetup(), newManager(), newAgent(), newDev(), newConfig(), newHealth(), newBackup(),
		newRestore()}
}
