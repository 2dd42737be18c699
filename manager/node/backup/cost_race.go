//go:build race

package backup

// Only tests are built with the race detector, under which scrypt's real cost takes many seconds.
const workFactor = 8
