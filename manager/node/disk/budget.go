package disk

import (
	"os"
	"sync"
	"syscall"
)

// smallFile is the size up to which a file may use part of the margin. Freeing space needs locks and indexes.
const smallFile = 1 << 20

// Budget admits bulk writes only while a file system stays clear of the threshold. It is safe for concurrent use.
type Budget struct {
	monitor *Monitor

	mu       sync.Mutex
	reserved uint64 // admitted, but possibly not yet counted by the file system
}

// Budget returns a new budget with the monitor's threshold. Concurrent writers must share one.
func (w *Monitor) Budget() *Budget { return &Budget{monitor: w} }

// Available returns how many bytes of large files fit into dir, and the size of its file system. The margin applies
// to every file system, because subvolumes and datasets can share their space with the manager's data.
func (b *Budget) Available(dir string) (available, total uint64, err error) {
	return b.available(dir, false)
}

func (b *Budget) available(dir string, small bool) (available, total uint64, err error) {
	free, total, err := Measure(dir)
	if err != nil {
		return 0, 0, err
	}
	state, err := b.monitor.needed()
	mark := b.monitor.mark.Of(total)
	margin := mark / 2
	if small {
		margin /= 2
	}
	// Raft writes a new snapshot before it deletes an old one.
	return free - min(free, mark+margin+2*uint64(state)), total, err
}

// Reserve admits a write of n bytes into dir, to a file that then has size bytes, or fails with ENOSPC. Call release
// after the write.
func (b *Budget) Reserve(dir string, n, size int64) (release func(), err error) {
	b.mu.Lock()
	b.reserved += uint64(n)
	needed := b.reserved // read before measuring, so that a concurrent write counts at least once
	b.mu.Unlock()
	release = func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.reserved -= uint64(n)
	}
	available, total, err := b.available(dir, size <= smallFile)
	if err == nil && total > 0 && available < needed {
		err = &os.PathError{Op: "write", Path: dir, Err: syscall.ENOSPC}
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}
