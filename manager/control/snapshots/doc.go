// Package snapshots takes, restores and expires the restic snapshots of volumes.
//
// Each volume has one restic repository in the content store. restic runs on the volume's Docker host, and reaches that
// repository only through the job's stream. Pruning and checking run restic on the leader.
//
// Invariants:
//   - A Docker host can read and add to the repository of its job. It can neither overwrite nor delete anything.
//   - A snapshot counts only if Raft has its record, or the store has the receipt that the leader writes afterwards.
//     Retention never uses the times or snapshots that a host reports.
//   - Each snapshot is an operation. Its record, its outcome and the event of a request are one commit.
//   - Only the leader changes a repository, for one purpose at a time, and confirms its leadership before each
//     deletion. restic's locks therefore live in memory, and none can become stale. Other managers only restore.
//   - A snapshot with a receipt and without a record is adopted, never deleted.
//   - A snapshot that is missing or unreadable is marked and reported, and is never the recovery point. After damage is
//     found, no snapshot is taken until the index is repaired.
//   - Safety and final snapshots are complete.
//   - Only a final snapshot, an erasure or a user releases the files of a deleted volume. A failure or a cancellation
//     never does.
package snapshots
