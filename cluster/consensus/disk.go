package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"kiosc/cluster/state"
)

// disk is what a node keeps: a snapshot of the state, the log from there on, and how far that was applied.
type disk struct {
	dir       string
	log       *guardedLog
	snapshots guardedSnapshots
	mark      *mark

	snapshot *raft.SnapshotMeta // the newest; nil for none
	last     uint64             // entry of the log; 0 for none
}

func openDisk(dir string, kind LogKind, store *state.Store, failure *failure, logger Logger) (*disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the Raft directory: %w", err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, newLogger(logger))
	if err != nil {
		return nil, fmt.Errorf("opening the snapshots: %w", err)
	}
	log, err := openLog(dir, kind, failure)
	if err != nil {
		return nil, err
	}
	log.applied = store.AppliedIndex
	mark, err := openMark(dir, logger)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	d := &disk{dir: dir, log: log, mark: mark}
	d.snapshots = guardedSnapshots{snapshots, d.snapshotDir(), failure}
	if err := d.snapshots.removeUnfinished(); err != nil { // only now that the log's lock is held
		logger.Warn("cannot remove an unfinished Raft snapshot", "error", err)
	}
	return d, nil
}

func (d *disk) close() error { return errors.Join(d.mark.close(), d.log.Close()) }

// check tells whether the disk is that of a new node, and fails with ErrLost where it lacks something that it once had.
func (d *disk) check() (fresh bool, err error) {
	term, err := d.log.GetUint64(currentTerm)
	if err != nil && err.Error() != "not found" { // as Raft compares it
		return false, fmt.Errorf("reading the Raft term: %w", err)
	}
	if d.last, err = d.log.LastIndex(); err != nil {
		return false, err
	}
	list, err := d.snapshots.List()
	if err != nil {
		return false, fmt.Errorf("listing the snapshots: %w", err)
	}
	if len(list) > 0 {
		d.snapshot = list[0]
	}
	end := max(d.from(), d.last)
	switch {
	case term == 0 && end == 0 && d.mark.index == 0:
		return true, nil
	case term == 0:
		return false, fmt.Errorf("the Raft log in %s is missing; %w", d.dir, ErrLost)
	case end < d.mark.index:
		return false, damaged(d.log.path, fmt.Sprintf("it ends at entry %d, but entry %d was committed", end,
			d.mark.index))
	}
	return false, nil
}

// from is the last entry that is part of the newest snapshot.
func (d *disk) from() uint64 {
	if d.snapshot == nil {
		return 0
	}
	return d.snapshot.Index
}

// resume reads everything from the newest snapshot on, and brings the state to where the node had it. Without a leader
// no more of the log can be applied: what is behind the mark may never be confirmed. sure is whether the state has all
// that the node had applied.
func (d *disk) resume(f *fsm, self string) (sure bool, err error) {
	if d.snapshot != nil {
		if err := d.restore(f); err != nil {
			return false, err
		}
	}
	if first, err := d.log.FirstIndex(); err != nil || first > d.from()+1 {
		return false, cmp.Or(err, damaged(d.snapshotDir(),
			fmt.Sprintf("the snapshot at entry %d is missing, and the log starts after it", first-1)))
	}
	sure = d.mark.known && d.mark.index >= d.from()
	var batch []*raft.Log
	size := 0
	for i := d.from() + 1; i <= d.last; i++ {
		entry := new(raft.Log)
		err := d.log.GetLog(i, entry)
		switch {
		case err != nil:
			return false, err
		case entry.Index != i:
			return false, damaged(d.log.path, fmt.Sprintf("entry %d has the index %d", i, entry.Index))
		case i > d.mark.index:
			// An older kiosc keeps no mark. Where one has run since, it has described itself in the log.
			sure = sure && !describes(entry, self)
			continue
		}
		batch, size = append(batch, entry), size+len(entry.Data)
		if size >= batchBytes || len(batch) == maxAppendEntries || i == min(d.last, d.mark.index) {
			if err := f.apply(batch); err != nil {
				return false, err
			}
			batch, size = nil, 0
		}
	}
	return sure, nil
}

func (d *disk) restore(f *fsm) error {
	_, content, err := d.snapshots.Open(d.snapshot.ID)
	if errors.Is(err, os.ErrNotExist) {
		return damaged(filepath.Join(d.snapshotDir(), d.snapshot.ID), err)
	}
	if err == nil {
		err = f.Restore(content)
	}
	if err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	return nil
}

func (d *disk) snapshotDir() string { return filepath.Join(d.dir, "snapshots") }

// describes tells whether a manager has stored its description with the entry, as at the first start of another
// version.
func describes(entry *raft.Log, manager string) bool {
	if entry.Type != raft.LogCommand {
		return false
	}
	c, err := state.Decode(entry.Data)
	r, ok := c.(*state.NodeRegistered)
	return err == nil && ok && r.Node.ID == manager
}
