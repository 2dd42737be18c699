// Package dispatch brings every container from what is to what should be.
//
// On the leader it talks with the agent of each Docker host over one stream of orders: it decides on placements, sends
// the orders of pending actions, stores what agents report, and moves containers away from hosts that are down or
// drained. On every manager it knows the momentary progress of actions.
//
// It owns no state: what should be is read from the store, what is comes from agents, and the difference becomes orders
// and commands. It never talks to Docker and never changes what users want.
//
// What must always hold:
//   - Only the leader sends orders, with its Raft term, after it has applied all that was committed before.
//   - An order goes out only over a stream on which the agent has listed what it has, and what doesn't belong there was
//     removed.
//   - A container is placed elsewhere only after its host was unseen, by any route, for the grace period; a host's
//     lease has run out by then.
//   - A host's volumes are reconciled before it receives orders, and no order mounts another visitor's personal volume.
package dispatch
