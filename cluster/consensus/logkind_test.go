package consensus_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
)

func TestLog_ExistingDirectoryKeepsItsKind(t *testing.T) {
	t.Parallel()
	kinds := []consensus.LogKind{consensus.LogBolt, consensus.LogWAL}
	for i, kind := range kinds {
		dir, _ := stopped(t, kind, state.KnownLevel)
		n, err := openLog(t, dir, false, kinds[1-i])
		require.NoError(t, err)
		_, err = n.Propose(t.Context(), user("ben"))
		require.NoError(t, err)
		require.Equal(t, []string{"ana", "ben"}, userNames(t, n))
	}
}
