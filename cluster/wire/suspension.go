package wire

import "time"

// Suspension describes an idle app that the agent has paused, and that its next connection resumes.
type Suspension struct {
	// Idle is the time since the app was last used or busy.
	Idle time.Duration
	// Memory is what the app occupies, in bytes.
	Memory uint64
}

// Memory is a Docker host's memory, in bytes. The zero value means that it is unknown.
type Memory struct {
	Available, Total uint64
}
