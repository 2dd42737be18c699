package wire

import (
	"slices"
	"time"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
)

// Spec is all that a start needs.
type Spec struct {
	Project string
	// Image is the full reference, repository:tag.
	Image   string
	Command []string
	// Env is in KEY=value form; a KEY without "=" unsets the image's variable.
	Env  []string
	Port int
	// Timeout bounds each Docker call but the pull.
	Timeout time.Duration
	// NoFileSoft and NoFileHard are the nofile ulimit; 0 leaves the engine's default.
	NoFileSoft, NoFileHard int64
	// What Docker lets the container use, and what it keeps for it: thousandths of a CPU, and bytes; 0 for no limit.
	LimitMilliCPUs, LimitMemory, ReservedMemory int64
	// FileHost is the name by which the container finds the project's small files, at port 8080; empty for none.
	FileHost string

	// What came later is left out where it is zero, so that orders of older managers and agents look as they did.

	// MaxProcesses bounds the processes and threads of the container; 0 for the agent's default.
	MaxProcesses int64 `cbor:",omitempty"`
	// Capabilities are those, such as SYS_PTRACE, that the container has beyond the agent's own small set.
	Capabilities []string `cbor:",omitempty"`
	// SharedMemory is the size of /dev/shm in bytes; 0 for the engine's default.
	SharedMemory int64 `cbor:",omitempty"`
	// GPUs is how many GPUs the container gets; -1 for all.
	GPUs         int  `cbor:",omitempty"`
	ReadOnlyRoot bool `cbor:",omitempty"`
	// Volumes are those of the project that the container has. An order to delete has only those to be deleted with it.
	Volumes    []Volume    `cbor:",omitempty"`
	DataMounts []DataMount `cbor:",omitempty"`
	// Heartbeat is the path at which the app is asked whether it answers; empty for none. TLS has it asked by HTTPS.
	Heartbeat string `cbor:",omitempty"`
	TLS       bool   `cbor:",omitempty"`
	// PullPolicy is missing (also where it is empty), always or never.
	PullPolicy string `cbor:",omitempty"`
	// Ready is the path at which an app without Heartbeat is asked until its first answer, whatever that is; empty for
	// none.
	Ready string `cbor:",omitempty"`
	// Exact is the very image to start, whatever Image stands for by now; nil where Image and PullPolicy decide.
	Exact *ExactImage `cbor:",omitempty"`
	// Replaces is set if the pull policy is missing, but the name must be resolved again, as for "Update image". The
	// agent then decides whether to pull. Older agents follow PullPolicy instead.
	Replaces *FormerImage `cbor:",omitempty"`
	// Labels are people's own labels of the container.
	Labels map[string]string `cbor:",omitempty"`
	// Registry is the login for the image's registry; nil for none. An agent keeps it for as long as the order lasts,
	// in memory only.
	Registry *RegistryLogin `cbor:",omitempty"`
	// Entrypoint replaces the image's, and Init runs Docker's init as process 1; see Inventory.SupportsEntrypoint.
	Entrypoint []string `cbor:",omitempty"`
	Init       bool     `cbor:",omitempty"`
	// Private means that no other container may connect to this one; see Inventory.SupportsPrivate.
	Private bool `cbor:",omitempty"`
	// ImageOnRequest lets an agent that cannot get the image send Report.NeedsImage instead of failing. The order is then
	// repeated with Supply.
	ImageOnRequest bool         `cbor:",omitempty"`
	Supply         *ImageSupply `cbor:",omitempty"`
	// MaxFileSize is the fsize ulimit in bytes; nil for none.
	MaxFileSize *int64 `cbor:",omitempty"`
	// Discard makes a stop remove the Docker container, too.
	Discard bool `cbor:",omitempty"`
	// Measure makes a stop wait briefly for the final sizes, so that they are known before the next start.
	Measure bool `cbor:",omitempty"`
	// Probe makes the app ready only after an HTTP response without a server error. It is a scheme (http, https or
	// h2c), a colon and a path. Older agents ignore it.
	Probe string `cbor:",omitempty"`
	// Check also makes the app ready only if its code runs. Older agents ignore it.
	Check Check `cbor:",omitempty"`
	// KeepLog makes a stop or a deletion wait until the log has been sent.
	KeepLog bool `cbor:",omitempty"`
	// Bundles are copied into the container, and Dependencies is mounted read-only; see Inventory.SupportsBundles.
	// If the host lacks any, the start fails with BundleFailure or, if that is empty, sends Report.NeedsBundles.
	Bundles       []Bundle `cbor:",omitempty"`
	Dependencies  *Bundle  `cbor:",omitempty"`
	BundleFailure msg.Text `cbor:",omitempty"`
}

// HasMountAt reports whether a volume or a data mount is at exactly this path.
func (s *Spec) HasMountAt(path string) bool {
	return slices.ContainsFunc(s.Volumes, func(v Volume) bool { return v.Path == path }) ||
		slices.ContainsFunc(s.DataMounts, func(d DataMount) bool { return d.Path == path })
}

// ExactImage is an image that a container was started with before.
type ExactImage struct {
	// ID is that on the Docker host which had it. Digest is what its registry has it by; empty for one that came from
	// none.
	ID     string
	Digest string `cbor:",omitempty"`
	// Pinned forbids falling back to the image name if the image is missing.
	Pinned bool `cbor:",omitempty"`
}

// FormerImage is the image that an app has last run under its current image name. It is zero if there is none.
type FormerImage struct {
	// ID is empty for a pool.
	ID     string `cbor:",omitempty"`
	Digest string `cbor:",omitempty"`
	// Local is set if it had no digest.
	Local bool `cbor:",omitempty"`
}

// Volume is a named volume of the project and its place in a container.
type Volume struct {
	Name, Path string
	// Exists means that the host should already have the volume.
	Exists bool `cbor:",omitempty"`
	// Required means that the leader can recover a missing volume, so the agent reports it instead of creating it.
	Required bool `cbor:",omitempty"`
	// Evict, in an order to delete, first removes the stopped Docker containers and the helpers that mount the volume.
	Evict bool `cbor:",omitempty"`
}

// DataMount is data of the institute and its place in a container.
type DataMount struct {
	Name     string
	Source   datamount.Source
	Options  string // of an NFS export
	Folder   string // within the source; empty for all of it
	Path     string // in the container
	Writable bool
}

// RegistryLogin proves to a registry who pulls. It must not be logged, nor written to disk by an agent.
type RegistryLogin struct {
	Host           string
	User, Password string
}

// String keeps the password out of whatever prints the message.
func (l RegistryLogin) String() string { return l.User + " at " + l.Host }

// GoString does the same for %#v.
func (l RegistryLogin) GoString() string { return l.String() }
