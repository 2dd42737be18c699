package transfer

import (
	"io"
	"time"

	"github.com/hashicorp/yamux"

	"kiosc/cluster/msg"
)

// SnapshotPath is the directory of a volume's files in its snapshots.
const SnapshotPath = "/volume"

// ErrNoRestic is also the node's warning, by which managers know that a Docker host cannot take snapshots.
var ErrNoRestic = msg.Error("Snapshots are disabled, because restic is not installed on the Docker host. Install the " +
	"restic package.")

// TakeSnapshot runs restic's backup command on a volume. Its data stream is a RepositorySession. The result is a
// SnapshotResult.
type TakeSnapshot struct {
	Volume   Volume
	Password string
	// Parent is the snapshot against which unchanged files are skipped. It is optional.
	Parent string `cbor:",omitempty"`
	// Time is that of the manager's clock.
	Time time.Time
	// Pause, if set, pauses the Docker containers that mount the volume, for this long at most.
	Pause time.Duration `cbor:",omitempty"`
	// DetectChanges asks for SnapshotResult.Unchanged.
	DetectChanges bool `cbor:",omitempty"`
	// AllowIncomplete keeps a snapshot that lacks unreadable paths. The job fails otherwise.
	AllowIncomplete bool `cbor:",omitempty"`
}

// SnapshotResult describes the content of a snapshot.
type SnapshotResult struct {
	Files, Bytes int64
	// Paused means that no app ran during the snapshot.
	Paused bool `cbor:",omitempty"`
	// Unchanged means that no file changed during the snapshot.
	Unchanged bool `cbor:",omitempty"`
	// Omitted counts the paths that could not be read. Omission names the first ones, with the causes.
	Omitted  int    `cbor:",omitempty"`
	Omission string `cbor:",omitempty"`
}

// RestoreSnapshot creates a staging volume from a snapshot. Its data stream is a RepositorySession. The result is
// empty.
type RestoreSnapshot struct {
	Volume   Volume
	Password string
	Snapshot string
	// Bytes is the size of the snapshot's files.
	Bytes int64
}

// JobName implements Job.
func (TakeSnapshot) JobName() string { return "snapshot.take" }

// JobName implements Job.
func (RestoreSnapshot) JobName() string { return "snapshot.restore" }

// RepositorySession multiplexes restic's HTTP connections from a helper container to the manager, which serves one
// repository on them. The agent only relays it, and the job's connection detects failures.
func RepositorySession(conn io.ReadWriteCloser, manager bool) *yamux.Session {
	config := yamux.DefaultConfig()
	config.AcceptBacklog, config.MaxStreamWindowSize = 16, 1<<20
	config.EnableKeepAlive, config.ConnectionWriteTimeout, config.StreamOpenTimeout = false, maxSilence, 0
	config.LogOutput = io.Discard
	start := yamux.Client
	if manager {
		start = yamux.Server
	}
	session, err := start(conn, config)
	if err != nil {
		panic(err) // only for an invalid configuration
	}
	return session
}
