// Package keys keeps a manager's credentials and cluster keys in sync with the cluster, and rotates the certificate
// authority (CA) and the cluster key.
//
// After startup it owns cluster.key, ca.pem and node/ in the data directory. A rotation's progress is stored
// (state.Rotation), so any leader can resume it. Callers authorize rotations.
//
// A rotation has three phases. In each, all nodes confirm that they hold what state.Tx.CAs and KeyNumbers list; the
// first entry is in use:
//
//	spreading    old, next    every node has the next one, and none uses it
//	switching    next, old    the next CA issues certificates; values are resealed with the next key
//	forgetting   next         the old one is deleted and no longer trusted
//
// Invariants:
//   - A new cluster key travels only over the sessions between managers.
//   - A manager holds the keys for every sealed value in its state, including the state that it loads at startup.
//   - No node is presented a certificate from a CA that it does not trust yet, unless an operator skipped that node.
//   - Resealing never overwrites a concurrent change.
package keys
