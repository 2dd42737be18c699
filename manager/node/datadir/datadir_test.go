package datadir_test

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/manager/node/datadir"
)

func TestLock_IsExclusive(t *testing.T) {
	dir := t.TempDir()
	lock, err := datadir.Lock(dir)
	require.NoError(t, err)
	defer lock.Close()
	_, err = datadir.Lock(dir)
	require.ErrorIs(t, err, datadir.ErrInUse)
}

func TestLock_IsReleasedWhileChildProcessesStart(t *testing.T) {
	dir := t.TempDir()
	done := make(chan struct{})
	var children sync.WaitGroup
	defer children.Wait()
	children.Go(func() {
		defer close(done)
		for range 100 {
			assert.NoError(t, exec.Command("true").Run())
		}
	})
	for {
		lock, err := datadir.Lock(dir)
		require.NoError(t, err)
		require.NoError(t, lock.Close())
		select {
		case <-done:
			return
		default:
		}
	}
}
