package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRestoredTerm_ExceedsEarlierRestores(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const elections = 1000
	first := restoredTerm(7, now)
	second := restoredTerm(first, now.Add(time.Minute)) // a backup of the restored cluster
	require.Greater(t, second, first+elections)
	require.Greater(t, restoredTerm(7, now.Add(2*time.Minute)), second+elections)
	require.Greater(t, restoredTerm(first, time.Time{}), first+elections, "the clock is not set")
}
