package transfer

import (
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/wire"
)

// Install runs an install command in a throwaway container. The agent opens up to two data streams, and starts each
// with a byte: InstallOutput, then InstallFiles if the command has succeeded. The progress is the disk space in use.
// The result is an InstallResult.
type Install struct {
	// Image must be exact, and on the host.
	Image   Image
	Command string
	// LockFile is the file's name, without a directory.
	LockFile string
	// Limits has only the environment, the resource limits and the capabilities.
	Limits wire.Spec
	// Mirrors are the host:port addresses that the firewall lets the command reach.
	Mirrors []string `cbor:",omitempty"`
	// Proxy is the URL of the site's HTTP proxy, whose credentials the command must not get. NoProxy lists the hosts
	// that bypass it. CA has further trusted certificates in PEM format. Older agents ignore all three.
	Proxy   string   `cbor:",omitempty"`
	NoProxy []string `cbor:",omitempty"`
	CA      string   `cbor:",omitempty"`
	// Egress is the project's policy, which applies in addition to the mirrors. Older agents ignore it.
	Egress  egress.Policy `cbor:",omitzero"`
	Timeout time.Duration
	// MaxDisk limits everything that the command writes, in bytes.
	MaxDisk int64
}

// BuildEnvironment is an Install that runs the builder of environments instead of the command, with
// environment.BuildFile as the lock file. Its own name keeps older agents from running the command in a shell.
//
// The files are sorted and have one modification time. After their end, the manager responds with the wire.Bundle.ID
// of the stored copy, under which the host keeps its own.
type BuildEnvironment struct{ Install }

// The data streams of Install.
const (
	// InstallOutput carries the lock file to the agent, and then the command's output to the manager.
	InstallOutput byte = iota + 1
	// InstallFiles carries a tar archive of the dependencies, with their directory as its first entry.
	InstallFiles
)

// MaxLockFile is the size limit of a lock file, in bytes.
const MaxLockFile = 8 << 20

// InstallResult is zero if the command has succeeded. Its failure is no error of the job, which would cut off the last
// lines of its output.
type InstallResult struct {
	ExitCode                        int  `cbor:",omitempty"`
	OutOfMemory, TimedOut, TooLarge bool `cbor:",omitempty"`
	// LikelyOutOfMemory means a SIGKILL that Docker has neither sent nor attributed to memory. PeakMemory is in bytes,
	// and accompanies it or OutOfMemory.
	LikelyOutOfMemory bool   `cbor:",omitempty"`
	PeakMemory        uint64 `cbor:",omitempty"`
	// Failure is the content of environment.FailureFile, if the builder has written one.
	Failure string `cbor:",omitempty"`
}

// JobName implements Job.
func (Install) JobName() string { return "dependencies.install" }

// JobName implements Job.
func (BuildEnvironment) JobName() string { return "environment.build" }
