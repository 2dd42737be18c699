// Package agents has this manager's sessions with the agents of Docker hosts.
//
// It lets agents in, decides between two with the same identity, opens streams to them for visitors, for pages and for
// other managers, and serves the streams that they open: it stores the log lines of their containers and sends them
// small files.
//
// It gives no orders and decides on no container: that is for dispatch, on the leader alone.
//
// What must always hold:
//   - An agent is served only while its node is part of the cluster.
//   - A node has one session with this manager at most. Of two agents with its identity the one that was there first is
//     the node.
//   - Log lines are acknowledged after they are part of the state.
package agents
