package consensus_test

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
)

// used is a Raft directory with 300 projects, of which a snapshot has 200.
func used(t *testing.T, kind consensus.LogKind) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "raft")
	n, err := openLog(t, dir, true, kind)
	require.NoError(t, err)
	_, err = n.Propose(t.Context(), &state.UserCreated{User: state.User{ID: "u1", Name: "ana"}})
	require.NoError(t, err)
	many(t, n, "a", 200)
	require.NoError(t, n.Snapshot())
	many(t, n, "b", 100)
	require.NoError(t, n.Close())
	if kind == consensus.LogBolt { // as after more entries than are kept behind a snapshot
		log, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
		require.NoError(t, err)
		require.NoError(t, log.DeleteRange(1, 50))
		require.NoError(t, log.Close())
	}
	return dir
}

func one(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.Len(t, found, 1, pattern)
	return found[0]
}

// cut leaves a share of a file.
func cut(share float64, pattern string) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		path := one(t, filepath.Join(dir, pattern))
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.NoError(t, os.Truncate(path, int64(share*float64(info.Size()))))
	}
}

// scratch writes random bytes over pages of a file.
func scratch(pattern string, first, pages int64) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		const page = 4096
		f, err := os.OpenFile(one(t, filepath.Join(dir, pattern)), os.O_WRONLY, 0)
		require.NoError(t, err)
		defer f.Close()
		noise := make([]byte, pages*page)
		rand.Read(noise)
		_, err = f.WriteAt(noise, first*page)
		require.NoError(t, err)
	}
}

func gone(pattern string) func(*testing.T, string) {
	return func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(one(t, filepath.Join(dir, pattern)))) }
}

// TestOpen_RefusesWhatHasLostEntries damages the directory of a node in all the ways in which disks and people do.
func TestOpen_RefusesWhatHasLostEntries(t *testing.T) {
	t.Parallel()
	const boltdb, wal = consensus.LogBolt, consensus.LogWAL
	whole := map[consensus.LogKind]string{boltdb: used(t, boltdb), wal: used(t, wal)}
	for name, c := range map[string]struct {
		kind   consensus.LogKind
		damage func(t *testing.T, dir string)
		says   string
	}{
		"all gone":              {boltdb, gone(""), "raft has no Raft log"},
		"log gone":              {boltdb, gone("raft.db"), "is missing"},
		"log emptied":           {boltdb, cut(0, "raft.db"), "is missing"},
		"log without its end":   {boltdb, cut(0.1, "raft.db"), "raft.db is damaged"},
		"log without its begin": {boltdb, scratch("raft.db", 0, 2), "raft.db is damaged"},
		"pages 2 to 40":         {boltdb, scratch("raft.db", 2, 39), "raft.db is damaged"}, // of which some are in use
		"snapshot gone":         {boltdb, gone("snapshots/*"), "snapshots is damaged"},
		"snapshot cut":          {boltdb, cut(0.5, "snapshots/*/state.bin"), "snapshots/"},
		"snapshot scratched":    {boltdb, scratch("snapshots/*/state.bin", 3, 1), "snapshots/"},
		"snapshot's head cut":   {boltdb, cut(0.5, "snapshots/*/meta.json"), "snapshots is damaged"},
		"wal gone":              {wal, gone("wal"), "is missing"},
		"segment gone":          {wal, gone("wal/*.wal"), "wal is damaged"},
		"segment emptied":       {wal, cut(0, "wal/*.wal"), "wal is damaged"},
		"segment cut":           {wal, cut(0.0005, "wal/*.wal"), "wal is damaged"},
		"segment scratched":     {wal, scratch("wal/*.wal", 2, 4), "wal is damaged"},
		"segments' list cut":    {wal, cut(0.2, "wal/wal-meta.db"), "wal-meta.db is damaged"},
		"segments' list":        {wal, scratch("wal/wal-meta.db", 2, 6), "wal-meta.db is damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "raft")
			require.NoError(t, os.CopyFS(dir, os.DirFS(whole[c.kind])))
			c.damage(t, dir)
			for range 2 { // also at the next start
				_, err := openLog(t, dir, false, c.kind)
				require.ErrorIs(t, err, consensus.ErrLost)
				require.ErrorContains(t, err, c.says)
			}
		})
	}
}

// TestOpen_RefusesAnOlderLog puts a log back that was copied some time ago.
func TestOpen_RefusesAnOlderLog(t *testing.T) {
	t.Parallel()
	dir := used(t, consensus.LogBolt)
	older, err := os.ReadFile(filepath.Join(dir, "raft.db"))
	require.NoError(t, err)
	n, err := open(t, dir, false)
	require.NoError(t, err)
	require.NoError(t, project(n, "the last one"))
	require.NoError(t, n.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "raft.db"), older, 0o600))
	_, err = open(t, dir, false)
	require.ErrorIs(t, err, consensus.ErrLost)
	require.ErrorContains(t, err, "was committed")
}

// TestOpen_OfANodeThatJoins has one start again before it has heard of a leader, and lose its log afterwards.
func TestOpen_OfANodeThatJoins(t *testing.T) {
	t.Parallel()
	on, all := cluster(t)
	joining := newMember(t, on, "m4")
	require.NoError(t, consensus.PrepareJoin(joining.dir))
	for range 2 {
		joining.start(t, false)
		joining.end()
	}
	joining.start(t, false)
	t.Cleanup(joining.end)
	asLeader(t, all, func(l *member) error { return l.AddMember(joining.name, joining.addr) })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, joining.Sync(ctx))
	joining.end()
	require.NoError(t, os.RemoveAll(joining.dir))
	_, err := open(t, joining.dir, false)
	require.ErrorIs(t, err, consensus.ErrLost)
}

// TestFailure_OfADamagedLog damages the log of a node that runs.
func TestFailure_OfADamagedLog(t *testing.T) {
	t.Parallel()
	dir := used(t, consensus.LogBolt)
	n, err := open(t, dir, false)
	require.NoError(t, err)
	scratch("raft.db", 0, 100)(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	go n.Sync(ctx) // needs the log
	require.ErrorIs(t, n.Failed(ctx), consensus.ErrLost)
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(patience):
		t.Fatal("it can't be closed")
	}
}
