//go:build e2e && soak

package e2e_test

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoakCompaction_KillsLoseNothing kills all managers while they write each of the temporary files.
func TestSoakCompaction_KillsLoseNothing(t *testing.T) {
	s := startFileSite(t, testbed.Options{})
	for _, temporary := range []string{"raft/raft.db.compact", "state.db.compact", "raft/snapshots/*.tmp"} {
		s.churn(20)
		var killers sync.WaitGroup
		for _, m := range s.Managers() {
			killers.Go(func() {
				defer m.Kill()
				for end := time.Now().Add(15 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
					if found, _ := filepath.Glob(filepath.Join(m.Dir, temporary)); len(found) > 0 {
						t.Logf("killing %s at %s", m.Name, temporary)
						return
					}
				}
			})
		}
		killers.Wait()
		for _, m := range s.Managers() {
			m.Start()
		}
		for _, m := range s.Managers() {
			s.verify(m)
			s.waitSmall(m)
			require.NotContains(t, m.Output(), "cannot compact")
		}
	}
}
