//go:build !race

package backup

// workFactor is the base-2 logarithm of scrypt's cost for new backups: 128 MiB and about half a second per guess.
const workFactor = 17
