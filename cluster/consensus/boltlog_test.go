package consensus

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

// interrupted calls a function before each step of a compaction, which checks its context there.
type interrupted struct {
	context.Context
	step func() error
}

func (c interrupted) Err() error { return c.step() }

// testLog is a log and what it has confirmed.
type testLog struct {
	*boltLog
	t                 *testing.T
	first, last, term uint64
}

func testEntry(index uint64) *raft.Log {
	size := 252 << 10
	if index%5 == 0 {
		size = 100
	}
	return &raft.Log{
		Index:      index,
		Term:       3,
		Data:       bytes.Repeat([]byte{byte(index)}, size),
		Extensions: []byte("origin"),
		AppendedAt: time.Unix(int64(index), 0).UTC(),
	}
}

func newTestLog(t *testing.T, entries int) *testLog {
	log, err := openBolt(filepath.Join(t.TempDir(), boltFile))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	l := &testLog{boltLog: log.(*boltLog), t: t, first: 1}
	require.NoError(t, l.Set([]byte("LastVoteCand"), []byte("m2")))
	l.append(entries)
	return l
}

// append also starts a new term.
func (l *testLog) append(entries int) {
	for range entries {
		l.last++
		require.NoError(l.t, l.StoreLog(testEntry(l.last)))
	}
	l.term++
	require.NoError(l.t, l.SetUint64(currentTerm, l.term))
}

func (l *testLog) trim(first uint64) {
	require.NoError(l.t, l.DeleteRange(l.first, first-1))
	l.first = first
}

func (l *testLog) verify(log logStore) {
	l.t.Helper()
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	term, _ := log.GetUint64(currentTerm)
	vote, _ := log.Get([]byte("LastVoteCand"))
	require.Equal(l.t, []any{l.first, l.last, l.term, "m2"}, []any{first, last, term, string(vote)})
	for i := first; i <= last; i++ {
		var entry raft.Log
		require.NoError(l.t, log.GetLog(i, &entry))
		entry.AppendedAt = entry.AppendedAt.UTC()
		require.Equal(l.t, testEntry(i), &entry)
	}
}

// verifyCrash opens a copy of the directory, in which a power loss has torn the unfinished file.
func (l *testLog) verifyCrash() {
	l.t.Helper()
	dir := l.t.TempDir()
	content, err := os.ReadFile(l.path)
	require.NoError(l.t, err)
	require.NoError(l.t, os.WriteFile(filepath.Join(dir, boltFile), content, 0o600))
	require.NoError(l.t, os.WriteFile(filepath.Join(dir, boltFile+compactSuffix), content[:5000], 0o600))
	log, err := openLog(dir, "", newFailure())
	require.NoError(l.t, err)
	defer log.Close()
	l.verify(log)
	require.NoFileExists(l.t, filepath.Join(dir, boltFile+compactSuffix))
}

func TestBoltLog_WritesLargeEntriesOnce(t *testing.T) {
	l := newTestLog(t, 30)
	stats := l.file.Stats()
	require.Less(t, stats.TxStats.GetPageAlloc(), int64(24*252<<10*5/4))
}

// Earlier releases use raft-boltdb alone, and may be reinstalled until the feature level rises.
func TestBoltLog_StaysCompatibleWithRaftBoltDB(t *testing.T) {
	l := newTestLog(t, 12)
	require.NoError(t, l.compact(t.Context()))
	require.NoError(t, l.Close())
	plain, err := raftboltdb.NewBoltStore(l.path)
	require.NoError(t, err)
	defer plain.Close()
	l.verify(plain)

	require.NoError(t, plain.DeleteRange(1, 2))
	require.NoError(t, plain.DeleteRange(9, 12))
	l.first, l.last = 3, 8
	l.verify(plain)
	require.NoError(t, plain.StoreLog(testEntry(9)))
	l.last = 9
	l.verify(plain)
	require.NoError(t, plain.DeleteRange(3, 9))
	last, err := plain.LastIndex()
	require.NoError(t, err)
	require.Zero(t, last, "no spacer remains")
}

func TestBoltLog_CompactionSurvivesACrashAtAnyStep(t *testing.T) {
	l := newTestLog(t, 60)
	l.trim(37)
	steps := 0
	require.NoError(t, l.compact(interrupted{t.Context(), func() error {
		// The steps are two batches, one round, the last entries, and the term. Appends wait during the last two.
		if steps++; steps <= 3 {
			l.append(2)
		}
		l.verifyCrash()
		return nil
	}}))
	require.Equal(t, 5, steps)
	require.False(t, l.renamed, "the directory is synced")
	l.verifyCrash()
	l.append(1)
	l.verify(l)
	l.verifyCrash()
	usage, err := l.usage()
	require.NoError(t, err)
	require.Less(t, usage.Live+usage.Free, int64(8<<20))
	_, err = openBolt(l.path)
	require.ErrorIs(t, err, ErrLocked)
}

func TestBoltLog_CompactionSurvivesAFailureAtAnyStep(t *testing.T) {
	l := newTestLog(t, 8)
	for failAt := 1; ; failAt++ {
		steps := 0
		err := l.compact(interrupted{t.Context(), func() error {
			if steps++; steps == failAt {
				return syscall.ENOSPC
			}
			return nil
		}})
		l.append(1)
		l.verify(l)
		require.NoFileExists(t, l.path+compactSuffix)
		if err == nil {
			require.Equal(t, 5, failAt)
			return
		}
		require.True(t, store.IsFull(err), err)
	}
}

func TestBoltLog_CompactionYieldsToTruncation(t *testing.T) {
	l := newTestLog(t, 8)
	steps := 0
	require.ErrorIs(t, l.compact(interrupted{t.Context(), func() error {
		if steps++; steps == 2 { // a new leader discards entries that were copied
			require.NoError(t, l.DeleteRange(7, 8))
			l.last = 6
		}
		return nil
	}}), store.ErrOvertaken)
	l.verify(l)
	require.NoError(t, l.compact(t.Context()))
	l.verify(l)
}

func TestBoltLog_ConfirmsNothingUntilTheRenameIsDurable(t *testing.T) {
	l := newTestLog(t, 1)
	dir := filepath.Dir(l.path)
	l.renamed = true
	require.NoError(t, os.Rename(dir, dir+"-unreachable"))
	require.Error(t, l.StoreLog(testEntry(2)))
	require.Error(t, l.SetUint64(currentTerm, 9))
	require.NoError(t, os.Rename(dir+"-unreachable", dir))
	l.append(1)
	l.verify(l)
}
