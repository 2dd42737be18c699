// Package keys keeps what a manager proves itself and seals with in line with the cluster, and leads the cluster from
// one certificate authority or cluster key to the next.
//
// It owns the files cluster.key, ca.pem and node/ of the data directory from a manager's start on, and the order in
// which a rotation goes on. How far one is, is in the state (state.Rotation), so that any leader goes on with it, and
// any manager tells. It neither decides who may rotate, nor who is a node.
//
// A rotation takes three steps. In each of them all nodes come to have what state.Tx.CAs and KeyNumbers list, the first
// of which is in use, and say so:
//
//	spreading    old, next    everybody has the next one and nobody uses it
//	switching    next, old    certificates are issued by the next CA; values are sealed anew with the next key
//	forgetting   next         the old one is on no disk and counts no longer
//
// A new cluster key goes from manager to manager over their sessions, and nowhere else.
//
// What must always hold:
//   - A manager has the keys that open everything in its state, also in the state that it begins with after a start.
//   - Nobody meets a certificate of a CA that it doesn't trust yet, unless an operator has left it behind.
//   - What was confirmed is never lost: a value that was changed while it was sealed anew stays changed.
package keys
