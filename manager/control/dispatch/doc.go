// Package dispatch reconciles the observed state of Docker hosts with the desired state.
//
// On the leader it keeps one order stream per agent: it places instances, sends pending actions, stores the agents'
// reports, moves instances off hosts that are down or draining, and rebalances replicas. On every manager it tracks the
// progress of actions.
//
// It has no stored state of its own, never calls Docker and never changes what users requested. Package supply brings
// hosts their images and bundles.
//
// Invariants:
//   - Only the leader sends orders, with its Raft term, after it has applied all earlier commits.
//   - Orders are sent on a stream only after the agent has listed its containers and stale ones have been removed.
//   - An instance fails over only after its host has been unreachable by every route for the grace period. The host's
//     lease has expired by then.
//   - A drain stops an app only after the target has its image and bundles. The reconcile loop never waits for a
//     transfer.
//   - A suspended app is stopped only while its agents guarantee not to resume it.
//   - Rebalancing never reduces an app's ready replicas, and closes no connection.
//   - A host's volumes are reconciled before it receives orders, and no order mounts another user's personal volume.
//   - An order that may run a container follows its project's current egress policy on the stream. A restricted
//     project runs only on hosts that have verified enforcement, and is evicted from those that are known to lack it.
package dispatch
