// Package agents holds this manager's sessions with the agents on Docker hosts.
//
// It admits agents, resolves duplicate identities, opens streams to agents for visitors, pages and other managers,
// stores container logs and serves small files. Orders and placement belong to package dispatch.
//
// Invariants:
//   - An agent is served only while its node is a cluster member.
//   - A node has at most one session with this manager. If two agents share an identity, the first one wins.
//   - Log lines are acknowledged only after they are committed.
package agents
