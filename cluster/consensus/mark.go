package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// The Raft log doesn't say which of its entries are confirmed; a leader does. mark keeps that beside it, so that a node
// knows without a leader what it had applied, and that its log has lost nothing of it:
//
//	offset 0   8 bytes  index of the last entry that was applied, big-endian
//	offset 8   4 bytes  CRC-32C of the index
//
// The file is written with each batch of entries, so that it is exact after the death of the process. It is synced
// before a change that takes a right from somebody is confirmed, and else a little later: a power failure may set it
// back by syncEvery.
const (
	markFile  = "applied"
	markBytes = 12
	syncEvery = 100 * time.Millisecond
)

type mark struct {
	file   *os.File
	logger *slog.Logger
	dirty  chan struct{} // has a value while the file isn't synced
	stop   chan struct{}
	done   chan struct{}

	mu    sync.Mutex
	index uint64
	known bool // the file says index
}

// openMark opens the mark of a Raft directory.
func openMark(dir string, logger *slog.Logger) (*mark, error) {
	file, err := os.OpenFile(filepath.Join(dir, markFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the Raft applied-index file: %w", err)
	}
	if err := syncPath(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("creating the Raft applied-index file: %w", err), file.Close())
	}
	m := &mark{
		file:   file,
		logger: logger,
		dirty:  make(chan struct{}, 1),
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
	}
	raw := make([]byte, markBytes)
	if _, err := file.ReadAt(raw, 0); err == nil && binary.BigEndian.Uint32(raw[8:]) == markSum(raw) {
		m.index, m.known = binary.BigEndian.Uint64(raw), true
	}
	go m.run()
	return m, nil
}

func markSum(raw []byte) uint32 { return crc32.Checksum(raw[:8], crc32.MakeTable(crc32.Castagnoli)) }

// reached notes that the entries up to index are applied. forGood is whether that must outlast a power failure from now
// on.
func (m *mark) reached(index uint64, forGood bool) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if index <= m.index {
		return
	}
	m.index = index
	if m.known {
		m.write(forGood)
	}
}

// begin has the file say from now on what reached is told. The node has applied whatever it had applied before.
func (m *mark) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.known {
		m.known = true
		m.write(true)
	}
}

func (m *mark) write(forGood bool) {
	raw := binary.BigEndian.AppendUint64(nil, m.index)
	_, err := m.file.WriteAt(binary.BigEndian.AppendUint32(raw, markSum(raw)), 0)
	if err == nil && forGood {
		err = m.sync()
	}
	if err != nil {
		// An old mark would bring back rights that were taken away since.
		m.known = false
		m.logger.Error("cannot save the applied Raft index; after a restart, this manager will not serve requests "+
			"without a quorum",
			"error", errors.Join(err, os.Remove(m.file.Name())))
		return
	}
	if !forGood {
		signal(m.dirty)
	}
}

func (m *mark) sync() error { return syscall.Fdatasync(int(m.file.Fd())) }

// run syncs the file now and then until close.
func (m *mark) run() {
	defer close(m.done)
	for {
		select {
		case <-m.dirty:
		case <-m.stop:
			return
		}
		if err := m.sync(); err != nil {
			m.logger.Warn("cannot sync the applied Raft index to disk", "error", err)
		}
		select {
		case <-time.After(syncEvery):
		case <-m.stop:
			return
		}
	}
}

func (m *mark) close() error {
	close(m.stop)
	<-m.done
	return errors.Join(m.sync(), m.file.Close())
}
