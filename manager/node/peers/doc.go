// Package peers connects a manager to the other managers.
//
// It dials one session to each, which forwards commands and calls to the leader, relays streams to agents and carries
// status updates. Incoming requests arrive on the sessions that the others dial. Raft uses separate connections.
//
// Invariants:
//   - Only managers whose certificate the cluster port has accepted are served.
//   - A slow or unreachable peer blocks nothing: messages wait in a bounded queue that drops the oldest, and every call
//     has a deadline.
package peers
