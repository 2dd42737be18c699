package consensus

import (
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

// applyAgain is the wait before entries are applied again that the disk had no room for.
const applyAgain = time.Second

var (
	errFull = fault.New(fault.Unavailable, "Nothing was changed, because this manager's disk is full. Free up disk "+
		"space, or use another manager.")
	errFullUnsure = fault.New(fault.Unavailable, "The change could not be confirmed, because this manager's disk is "+
		"full. Check on another manager whether it was applied before you try again.")
)

// writes is how the last write to the node's disk has ended.
type writes struct {
	mu    sync.Mutex
	err   error
	full  chan struct{} // closed while the disk is full
	ended chan struct{} // closed when the node closes
}

func newWrites() *writes { return &writes{full: make(chan struct{}), ended: make(chan struct{})} }

func (w *writes) note(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if was := store.IsFull(w.err); store.IsFull(err) && !was {
		close(w.full)
	} else if was && !store.IsFull(err) {
		w.full = make(chan struct{})
	}
	w.err = err
}

func (w *writes) last() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// filled is closed while the disk is full.
func (w *writes) filled() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.full
}

// retry calls f until the disk has room for what it writes, or the node closes. The disk is not full for long without
// somebody's doing; until then the node serves what it has.
func (w *writes) retry(f func() error) error {
	err := f()
	for store.IsFull(err) {
		w.note(err)
		select {
		case <-time.After(applyAgain):
		case <-w.ended:
			return err
		}
		if err = f(); err == nil {
			w.note(nil)
		}
	}
	return err
}
