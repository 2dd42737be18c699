package consensus

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// guardedSnapshots are snapshots whose damage ends the node.
type guardedSnapshots struct {
	raft.SnapshotStore
	dir     string
	failure *failure
}

// unfinished is the suffix of a snapshot's directory until Raft has written it.
const unfinished = ".tmp"

// removeUnfinished deletes the snapshots that a crash interrupted. Raft ignores them, but never deletes them.
func (s guardedSnapshots) removeUnfinished() error {
	entries, err := os.ReadDir(s.dir)
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), unfinished) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, entry.Name())))
		}
	}
	return err
}

// Create also syncs the names of the new snapshot's files. Raft syncs only their content and the parent directory
// before it deletes the previous snapshot.
func (s guardedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(s.dir, sink.ID()+unfinished)
	if err := syncPath(dir); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &snapshotSink{SnapshotSink: sink, dir: dir}, nil
}

// flushBytes of a snapshot are synced at a time. One large flush would delay the writes of the Raft log.
const flushBytes = 16 << 20

// snapshotSink syncs its file in steps. It removes its directory after a failure, which Raft does not on a full disk.
type snapshotSink struct {
	raft.SnapshotSink
	dir      string
	unsynced int
}

func (s *snapshotSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if s.unsynced += n; err == nil && s.unsynced >= flushBytes {
		s.unsynced, err = 0, syncPath(filepath.Join(s.dir, "state.bin"))
	}
	return n, err
}

func (s *snapshotSink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.dir))
}

func (s *snapshotSink) Close() error {
	return errors.Join(s.SnapshotSink.Close(), os.RemoveAll(s.dir))
}

// newest is the last snapshot, and when its files were complete; both are zero where there is none.
func (s guardedSnapshots) newest() (last raft.SnapshotMeta, at time.Time, err error) {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return last, at, err
	}
	info, err := os.Stat(filepath.Join(s.dir, list[0].ID))
	if errors.Is(err, os.ErrNotExist) {
		return last, at, nil // replaced in this moment
	}
	if err == nil {
		last, at = *list[0], info.ModTime()
	}
	return last, at, err
}

func (s guardedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := s.SnapshotStore.Open(id)
	if err != nil && !passing(err) && !errors.Is(err, os.ErrNotExist) { // it may have been replaced since it was listed
		err = damaged(filepath.Join(s.dir, id), err)
		s.failure.set(err)
	}
	return meta, content, err
}
