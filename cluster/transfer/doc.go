// Package transfer runs jobs that carry bulk data, such as volumes and images, between a manager and an agent.
//
// A manager invites the agent on their session. The agent then dials a separate mutual-TLS connection, presents the
// invitation's ticket, and both sides start hashicorp/yamux on it. The manager opens one stream for the job, its
// progress and its result. The agent opens the streams for the data.
//
// It also has what managers and agents share about restic, including the check that runs it to learn its version.
//
// Invariants:
//   - A connection carries one job, so bulk data never delays visitors or leases. Closing it cancels the job.
//   - An agent reaches only what the manager serves for that job. It cannot request content by name.
//   - The end of a data stream does not prove that the data is complete. Only the job's result does.
package transfer
