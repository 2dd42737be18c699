package wire

import (
	"net"
	"time"
)

// HandoffOffer tells an agent where it can hand connections to apps over as sockets, if it is on the manager's
// machine; see cluster/handoff.
type HandoffOffer struct {
	Boot   string // the machine's, other after each start of it
	Path   string // of the Unix socket on which the manager listens
	User   int    // the manager's, as the kernel knows it
	Secret []byte // for this session alone, 32 bytes
}

// HandoffFailed tells the manager, on the control stream, why connections go through the session. Reason is a clause
// for people, without a full stop.
type HandoffFailed struct{ Reason string }

// HandoffHello is the first message on the Unix socket, from the agent. The manager answers with the same.
type HandoffHello struct{ Secret []byte }

// HandoffRequest asks the agent for a connection to an app. Without To the manager is done with the one of this ID.
type HandoffRequest struct {
	ID uint64
	To *ProxyHeader `cbor:",omitempty"`
}

// HandoffAnswer comes with the connected socket, unless it has an error.
type HandoffAnswer struct {
	ID uint64
	ProxyAnswer
}

// Probes find out within some ten seconds that an app is gone without a word. The kernel on its side answers them
// however long the app itself is busy.
var Probes = net.KeepAliveConfig{Enable: true, Idle: 4 * time.Second, Interval: 2 * time.Second, Count: 3}
