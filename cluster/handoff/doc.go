// Package handoff passes connected sockets from an agent to a manager on the same machine, so that app traffic bypasses
// TLS, the tunnel and the agent. The agent still decides which app is dialed and how long it may be served.
//
// The manager listens on a Unix socket and offers it over the agent's TLS session (package wire), with the machine's
// boot ID, the socket's path, the manager's user and a per-session secret. An agent on another machine ignores the
// offer. A local agent verifies that only the manager's user can have created the socket, checks the peer credentials,
// and then presents the secret.
//
// Invariants:
//   - Sockets go only from an agent to a manager with which it has a session. Other clients receive nothing.
//   - The agent keeps a duplicate of each socket and can abort the connection at any time. The manager never mistakes
//     that for a clean close by the app.
//   - If either side exits, all connections between them close immediately.
//   - Each descriptor has one owner, is closed on every path, and is never inherited by a child process.
package handoff
