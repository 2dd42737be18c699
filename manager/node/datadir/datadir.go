// Package datadir defines the file names in a manager's data directory, and locks the directory for one process.
package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// The files of a manager's data directory.
const (
	// KeyFile has the cluster key, which seals secrets. It never leaves the directory in plain but to other managers.
	KeyFile = "cluster.key"
	// NodeDir has this manager's certificate.
	NodeDir = "node"
	// RaftDir has the Raft log and snapshots, StateFile the state, which each start rebuilds from them.
	RaftDir   = "raft"
	StateFile = "state.db"
	// SocketFile is for kiosc's admin commands.
	SocketFile = "admin.sock"
	// HandoffFile is where agents of this machine hand connections to apps over, see cluster/handoff.
	HandoffFile = "apps.sock"
	// RemovedFile is there once this manager was removed from its cluster.
	RemovedFile = "removed"
	// FirstStartFile is there while the first start of a cluster is under way.
	FirstStartFile = "first-start"
	// BackupDir has a backup while it is on its way to an S3 store.
	BackupDir = "backup"
	// StoreDir is the default content store.
	StoreDir = "store"
	// backupFile has the time of the last backup.
	backupFile = "last-backup"
	lockFile   = "lock"
)

// ErrInUse says that another process works in the data directory.
var ErrInUse = errors.New("the data directory is in use by another kiosc process")

// Started tells whether a manager has had its first start in a data directory, as far as this user may know.
func Started(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, NodeDir))
	return !errors.Is(err, os.ErrNotExist)
}

// Lock makes dir and keeps every other process out of it until the returned lock is closed. The lock is the
// kernel's, so that it never outlives its process.
func Lock(dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the data directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the data directory's lock: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, ErrInUse
		}
		return nil, fmt.Errorf("locking the data directory: %w", err)
	}
	return lock{f}, nil
}

type lock struct{ file *os.File }

// Close unlocks explicitly. A child process shares the open file between fork and exec, and would keep the lock.
func (l lock) Close() error {
	if err := errors.Join(syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN), l.file.Close()); err != nil {
		return fmt.Errorf("unlocking the data directory: %w", err)
	}
	return nil
}

// NoteBackup notes that a manager has given somebody a backup now.
func NoteBackup(dir string) error {
	if err := os.WriteFile(filepath.Join(dir, backupFile), nil, 0o600); err != nil {
		return fmt.Errorf("recording the time of the last backup: %w", err)
	}
	return nil
}

// LastBackup is when a manager has last given somebody a backup; the zero time for never.
func LastBackup(dir string) (time.Time, error) {
	info, err := os.Stat(filepath.Join(dir, backupFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return time.Time{}, nil
	case err != nil:
		return time.Time{}, fmt.Errorf("reading the time of the last backup: %w", err)
	}
	return info.ModTime(), nil
}
