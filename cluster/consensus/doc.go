// Package consensus replicates the state by Raft: it turns a typed command into a log entry, and a committed entry
// into a change of cluster/state.
//
// It owns the Raft node with its log, its snapshots and the loops that run on the leader alone. It decides nothing
// about the domain and talks to no Docker host.
//
// What must always hold:
//   - The Raft log is the durable copy. The state's own file is rebuilt at each start from the last snapshot and the
//     log, so it may be written without syncing, and a file damaged by a power failure does no harm.
//   - A node that has lost anything which it had confirmed doesn't start, and never votes.
//   - What this node has applied is part of its state again at its next start, without a leader, and nothing else is:
//     not even a power failure brings back a right whose end was confirmed here.
//   - Compaction never changes a durable file in place: it syncs a complete copy, renames it, and syncs the directory
//     before the next write is confirmed. Log entries are deleted only if a durable snapshot contains them.
//   - The leader appends only commands that it can decode.
//   - An answer counts for a node only if it comes from that node, wherever it is.
//   - Propose returns a result only after this node has applied the command: its caller reads its own write.
//   - At most one function passed to Lead runs at a time in the whole cluster, up to the time that a deposed leader
//     needs to notice; whatever it sends outside therefore carries its term.
package consensus
