// Package operation runs long-running work: it deduplicates requests, limits concurrency, retries with backoff, tracks
// progress and cancels. A Kind defines one type of work, and a state.Operation records one request for it.
//
// Invariants:
//   - An operation outlives its request. Only Cancel and its deadline end it early.
//   - The leader runs an operation, unless it is pinned to another manager. After a leader change or a restart it runs
//     again from the start, so a kind's work must be repeatable.
//   - The outcome, its state change and its timeline event are committed together, at most once.
//   - Progress is never committed, and the executor writes nothing while no operation is active.
//   - Callers authorize. The executor checks no permission.
package operation
