package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// guardedLog is a log whose damage ends the node and not the process. Raft panics where it can't read an entry or store
// its term, in goroutines of its own; they end here instead, with everything that they have deferred.
type guardedLog struct {
	logStore
	dir, path string // the Raft directory, and the log in it
	failure   *failure
	applied   func() uint64
	raft      atomic.Bool // uses the log; before, errors are for Open's caller
	panicked  atomic.Bool // the store may have left locks behind
	writes    *writes
	room      func(bytes int64) error // see Config.Room
}

// guard returns what f does, unless the node can't go on after it.
func (l *guardedLog) guard(f func() error) error {
	if l.raft.Load() && l.failure.err() != nil {
		runtime.Goexit()
	}
	panicked, err := catch(f)
	if panicked != nil {
		l.panicked.Store(true)
		err = damaged(l.path, panicked)
	}
	if errors.Is(err, ErrLost) || errors.Is(err, errNoTerm) {
		l.failure.set(err)
		if l.raft.Load() {
			runtime.Goexit()
		}
	}
	return err
}

func (l *guardedLog) FirstIndex() (index uint64, err error) {
	err = l.guard(func() (err error) { index, err = l.logStore.FirstIndex(); return err })
	return index, err
}

func (l *guardedLog) LastIndex() (index uint64, err error) {
	err = l.guard(func() (err error) { index, err = l.logStore.LastIndex(); return err })
	return index, err
}

// GetLog fails with raft.ErrLogNotFound only for entries that are part of a snapshot, or behind the log's end.
func (l *guardedLog) GetLog(index uint64, entry *raft.Log) error {
	return l.guard(func() error {
		err := l.logStore.GetLog(index, entry)
		if err == nil || errors.Is(err, raft.ErrLogNotFound) && !l.missing(index) {
			return err
		}
		// Another goroutine may have moved the log's ends between the two looks.
		if err = l.logStore.GetLog(index, entry); err == nil {
			return nil
		}
		return damaged(l.path, fmt.Sprintf("entry %d: %v", index, err))
	})
}

// missing tells whether the log must have an entry that wasn't found.
func (l *guardedLog) missing(index uint64) bool {
	last, err := l.logStore.LastIndex()
	return err != nil || l.applied() < index && index <= last
}

func (l *guardedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *guardedLog) StoreLogs(entries []*raft.Log) error {
	err := l.guard(func() error {
		// What the log takes has to be applied, too, for which there must be room.
		if err := l.room(0); err != nil {
			return err
		}
		return l.logStore.StoreLogs(entries)
	})
	l.writes.note(err)
	return err
}

// LogError is why the last write to the Raft log has failed, as on a full disk; nil where it has not. A node that can't
// write falls behind.
func (n *Node) LogError() error { return n.log.writes.last() }

// DeleteRange refuses to drop the end of the log while the disk is full. Raft does so for the entries of a new leader,
// and would take the log for longer than it is, and not catch up any more, if these had no room then.
func (l *guardedLog) DeleteRange(first, last uint64) error {
	return l.guard(func() error {
		if l.isEnd(first, last) {
			if err := l.room(0); err != nil {
				l.writes.note(err)
				return err
			}
		}
		return l.logStore.DeleteRange(first, last)
	})
}

// isEnd tells whether these are the newest entries, and others are left.
func (l *guardedLog) isEnd(first, last uint64) bool {
	begin, err := l.logStore.FirstIndex()
	end, err2 := l.logStore.LastIndex()
	return err == nil && err2 == nil && begin < first && last >= end
}

// IsMonotonic tells whether the log takes no gaps, which Raft asks.
func (l *guardedLog) IsMonotonic() bool {
	m, ok := l.logStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

func (l *guardedLog) Get(key []byte) (value []byte, err error) {
	err = l.guard(func() (err error) { value, err = l.logStore.Get(key); return err })
	return value, err
}

func (l *guardedLog) GetUint64(key []byte) (value uint64, err error) {
	err = l.guard(func() (err error) { value, err = l.logStore.GetUint64(key); return err })
	return value, err
}

func (l *guardedLog) Set(key, value []byte) error {
	return l.guard(func() error { return l.logStore.Set(key, value) })
}

// errNoTerm says that a node can't take part in an election, nor follow a new leader.
var errNoTerm = errors.New("cannot store the Raft term")

func (l *guardedLog) SetUint64(key []byte, value uint64) error {
	return l.guard(func() error {
		err := l.logStore.SetUint64(key, value)
		if !bytes.Equal(key, currentTerm) || value == 0 {
			return err
		}
		if err == nil {
			err = joined(l.dir)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errNoTerm, err)
		}
		return nil
	})
}

// Close closes the log. One that has panicked may never get its own locks; it ends with the process.
func (l *guardedLog) Close() error {
	if l.panicked.Load() {
		return nil
	}
	return l.logStore.Close()
}
