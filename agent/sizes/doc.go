// Package sizes measures the volumes and writable layers of a Docker host, finds out which of them is filling its disk,
// and holds a reserve of disk space so that apps can still start on a full disk. The leader enforces the limits.
//
// Invariants:
//   - Measuring never follows links, reads no file content, and changes nothing in a volume.
//   - Its cost is bounded: the pause after a measurement is a multiple of its duration.
//   - Once started, it needs no disk space and creates no Docker container, so it works on a full disk.
//   - The reserve is a deleted file, so it disappears with the process that holds it.
package sizes
