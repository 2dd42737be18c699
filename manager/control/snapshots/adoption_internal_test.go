package snapshots

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAwaitRepositories_WaitsIfMostOfTheStoreFails(t *testing.T) {
	l := new(leadership)
	require.NoError(t, l.awaitRepositories(map[string]error{"a": errBadReceipt}, 1))

	failures := map[string]error{"a": syscall.EIO, "b": syscall.EIO}
	began := time.Now().Add(-2 * adoptionPatience)
	l.failingSince = map[string]time.Time{"a": began, "b": began, "recovered": began}
	require.ErrorIs(t, l.awaitRepositories(failures, 3), syscall.EIO, "most of the store fails")
	require.Equal(t, map[string]time.Time{"a": began, "b": began}, l.failingSince)
}
