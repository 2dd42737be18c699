package restic

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUnchangedSince_IgnoresModificationTimes(t *testing.T) {
	root, began := t.TempDir(), time.Now()
	file := filepath.Join(root, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.NoError(t, os.Chtimes(file, time.Time{}, began.Add(time.Hour)))
	require.False(t, unchangedSince(root, began))
	require.True(t, unchangedSince(root, time.Now().Add(2*changeSlack)), "an idle app must not be paused")
}
