// Package membership admits and removes nodes, renews their certificates, manages Raft voters and reports the cluster's
// status. Sessions belong to packages peers and agents, and callers authorize changes.
//
// Invariants:
//   - A certificate is issued only for a join token's secret, or to the holder of the current certificate's key.
//   - A change of voters never leaves fewer reachable managers than a quorum.
//   - Leader-only operations run on the leader, whichever manager received the request.
package membership
