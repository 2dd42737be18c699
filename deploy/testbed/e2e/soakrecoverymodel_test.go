//go:build e2e && soak

package e2e_test

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// TestSoak_RecoveryModel is TestRecoveryModel with an unlimited random sequence. Writes are more frequent, so that most
// steps have something to lose.
func TestSoak_RecoveryModel(t *testing.T) {
	m := newRecoveryModel(t, *soakSeed)
	names := append(slices.Sorted(maps.Keys(recoverySteps)), "write", "write", "write")
	for end := time.Now().Add(*soakFor); time.Now().Before(end); {
		m.step(names[m.random.IntN(len(names))])
	}
}
