package consensus

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
)

// LogKind is how a node keeps its Raft log.
type LogKind string

const (
	// LogBolt keeps the log in one bbolt file.
	LogBolt LogKind = "boltdb"
	// LogWAL keeps it in append-only segments, which is faster for many writes.
	LogWAL LogKind = "wal"
)

// What a Raft directory has, beside Raft's snapshots.
const (
	boltFile = "raft.db"
	walDir   = "wal"
	// joiningFile marks a directory whose log may still be empty: the node was admitted and has not heard of a leader
	// yet.
	joiningFile = "joining"
)

// walSegment is the size of new WAL segments. Disk space is allocated and freed in whole segments.
const walSegment = 16 << 20

// lockPatience is how long another process may take to close the log.
const lockPatience = time.Second

// logStore is Raft's log with what must survive beside it: term and vote.
type logStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// ErrLocked says that another process uses the log.
var ErrLocked = errors.New("the Raft log is in use by another process")

// HasLog tells whether there is a log in a Raft directory, of whatever kind and state.
func HasLog(dir string) bool {
	return exists(filepath.Join(dir, boltFile)) || exists(filepath.Join(dir, walDir))
}

// PrepareJoin makes the Raft directory of a node that a cluster has admitted. Without it a node never begins with an
// empty log: it may have had one, and have lost it.
func PrepareJoin(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the Raft directory: %w", err)
	}
	if HasLog(dir) {
		return fmt.Errorf("the directory %s already contains a Raft log", dir)
	}
	if err := errors.Join(os.WriteFile(filepath.Join(dir, joiningFile), nil, 0o600), syncPath(dir)); err != nil {
		return fmt.Errorf("preparing the Raft directory: %w", err)
	}
	return nil
}

// joined says that the log has a term, so that an empty one is a lost one from now on.
func joined(dir string) error {
	err := os.Remove(filepath.Join(dir, joiningFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncPath(dir))
}

// syncPath makes a file's content or a directory's names durable.
func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// openLog opens the log of a Raft directory. A directory keeps the kind that it began with.
func openLog(dir string, kind LogKind, failure *failure) (*guardedLog, error) {
	switch bolt, wal := exists(filepath.Join(dir, boltFile)), exists(filepath.Join(dir, walDir)); {
	case bolt && wal:
		return nil, fmt.Errorf("%s contains two Raft logs, %s and %s; move the one that this manager did not use "+
			"last out of the directory",
			dir, boltFile, walDir)
	case bolt:
		kind = LogBolt
	case wal:
		kind = LogWAL
	}
	open, path := openBolt, filepath.Join(dir, boltFile)
	switch kind {
	case LogWAL:
		open, path = openWAL, filepath.Join(dir, walDir)
	case LogBolt, "":
	default:
		return nil, fmt.Errorf("unknown Raft log type %q; use %s or %s", kind, LogBolt, LogWAL)
	}
	log := &guardedLog{
		dir:     dir,
		path:    path,
		failure: failure,
		writes:  newWrites(),
		room:    func(int64) error { return nil },
	}
	panicked, err := catch(func() (err error) { log.logStore, err = open(path); return err })
	if panicked != nil {
		err = damaged(path, panicked)
	}
	if err != nil {
		return nil, err
	}
	return log, nil
}

func openWAL(dir string) (logStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the Raft log directory: %w", err)
	}
	if err := checkBolt(filepath.Join(dir, metadb.FileName)); err != nil {
		return nil, err
	}
	list := new(metadb.BoltMetaDB)
	log, err := raftwal.Open(dir, raftwal.WithMetaStore(list), raftwal.WithSegmentSize(walSegment))
	if err != nil {
		if !passing(err) {
			err = damaged(dir, err)
		}
		return nil, errors.Join(err, list.Close())
	}
	return walLog{log, list}, nil
}

// walLog closes the list of its segments, too, which raftwal leaves open.
type walLog struct {
	*raftwal.WAL
	list io.Closer
}

func (l walLog) Close() error { return errors.Join(l.WAL.Close(), l.list.Close()) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
