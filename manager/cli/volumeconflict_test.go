package cli_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func TestVolumeUse_EndsTheWaitForADecision(t *testing.T) {
	s := newSite(t)
	hosts, v := []string{managertest.Host, s.AddHost("docker-2")}, s.Volume("data")
	s.Do(&state.VolumeRecordsRestored{})
	s.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
	for _, host := range hosts {
		s.Do(&state.VolumesReported{Node: host, Present: []state.VolumeRef{v}, Complete: true, At: time.Now()})
	}
	require.Contains(t, s.ok("volume", "ls"), "needs a decision")
	require.Contains(t, s.ok("volume", "show", "Mice", "data"), "kiosc volume use")
	require.Contains(t, s.refused(1, "volume", "use", "Mice", "data", "docker-2"), "add --force")
	require.Contains(t, s.refused(1, "volume", "use", "Mice", "data", "docker-9", "--force"), "no conflicting copy")
	s.ok("volume", "use", "Mice", "data", "docker-2", "--force")
	require.Regexp(t, `docker-2 +none +available, has a conflict\n`, s.ok("volume", "ls"))
}
