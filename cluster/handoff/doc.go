// Package handoff passes connections to apps from an agent to a manager on the same machine, as sockets. Their bytes
// then go neither through TLS nor through a session's streams, and not through the agent at all.
//
// It owns how both find each other and what they say on the Unix socket between them. Which app is dialled, and for how
// long its visitors may be served, is the agent's to decide; what a connection is for, the manager's.
//
// # How they find each other
//
// The manager listens on a Unix socket. Over the TLS session that it has with an agent (package wire) it offers this
// one: the machine's boot id, the socket's path, the user that the manager runs as, and a secret for this session. An
// agent on another machine leaves it at that. Any other makes sure that nobody but the manager's user can have put the
// socket there, and, by what the kernel says, that this user has answered; then it shows the secret.
//
// # What must always hold
//
//   - Sockets only go from an agent to the manager that it has a session with. Whoever else connects to the Unix socket
//     is told nothing and gets nothing.
//   - The agent keeps a duplicate of each socket, by which it can end the connection at any time. To the manager that
//     never looks like an orderly end by the app.
//   - When either side is gone, all connections between them end at once.
//   - Each descriptor has one owner, is closed on every way, and is never inherited by another program.
package handoff
