package consensus_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
)

const mib = 1 << 20

func commit(t *testing.T, n *consensus.Node, c state.Command) {
	t.Helper()
	_, err := n.Propose(t.Context(), c)
	require.NoError(t, err)
}

func prepareUploads(t *testing.T, n *consensus.Node) {
	t.Helper()
	commit(t, n, &state.FeatureLevelReached{Level: state.KnownLevel})
	commit(t, n, &state.UserCreated{User: state.User{ID: "u1", Name: "ana"}})
	require.NoError(t, project(n, "p1"))
}

// upload stores about a quarter of a MiB per chunk.
func upload(t *testing.T, n *consensus.Node, id string, chunks uint32) {
	t.Helper()
	for number := range chunks {
		commit(t, n, &state.ChunkUploaded{
			Upload:  id,
			Project: "p1",
			User:    "u1",
			Number:  number,
			Data:    bytes.Repeat([]byte{byte(number)}, state.FileChunk),
			Limits:  state.FileLimits{File: 64 * mib, Site: 1 << 30},
		})
	}
}

func kept(t require.TestingT, n *consensus.Node) consensus.Kept {
	k, err := n.Kept()
	require.NoError(t, err)
	return k
}

func uploads(t *testing.T, n *consensus.Node) (ids []string) {
	t.Helper()
	require.NoError(t, n.Store().View(func(tx *state.Tx) (err error) {
		ids, err = tx.IdleUploads(time.Now())
		return err
	}))
	return ids
}

func manual(t *testing.T, dir string) *consensus.Node {
	t.Helper()
	n, err := openWith(t, dir, true, (*consensus.Config).ManualCompaction)
	require.NoError(t, err)
	return n
}

func TestCompactor_ReturnsDeletedDataOnEveryNode(t *testing.T) {
	for _, kind := range []consensus.LogKind{consensus.LogBolt, consensus.LogWAL} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			_, all := clusterWith(t, func(c *consensus.Config) {
				c.Log = kind
				c.EagerCompaction()
			})
			n := leading(t, all).Node
			prepareUploads(t, n)
			upload(t, n, "kept", 1)
			upload(t, n, "deleted", 48)
			commit(t, n, &state.UploadsDropped{IDs: []string{"deleted"}})
			for _, m := range all {
				require.NoError(t, m.Sync(t.Context()))
				require.EventuallyWithT(t, func(t *assert.CollectT) {
					k := kept(t, m.Node)
					assert.Less(t, k.State, int64(2*mib))
					assert.Less(t, k.Snapshot.Size, int64(3*mib))
					assert.Less(t, k.BoltDB, int64(6*mib))
					assert.Greater(t, k.First, uint64(35))
				}, patience, 10*time.Millisecond, m.name)
			}
			for _, m := range all {
				m.restart(t)
				require.Equal(t, []string{"kept"}, uploads(t, m.Node))
			}
		})
	}
}

func TestCompactor_LaggingFollowerCatchesUp(t *testing.T) {
	t.Parallel()
	on, all := clusterWith(t, (*consensus.Config).ManualCompaction)
	leader := leading(t, all)
	follower := all[slices.IndexFunc(all, func(m *member) bool { return m != leader })]
	prepareUploads(t, leader.Node)
	upload(t, leader.Node, "a", 12)
	miss := func(id string, chunks uint32) {
		require.NoError(t, follower.Sync(t.Context()))
		on.isolate(follower.name, false)
		upload(t, leader.Node, id, chunks)
		for _, m := range all { // either may lead after a slow moment
			if m != follower {
				require.NoError(t, m.Sync(t.Context()))
				require.NoError(t, m.CompactNow(t.Context()))
				require.Greater(t, kept(t, m.Node).First, uint64(1))
			}
		}
		on.isolate(follower.name, true)
		require.Eventually(t, func() bool { return follower.sync() == nil }, patience, 10*time.Millisecond)
	}
	miss("b", 2)
	require.Zero(t, kept(t, follower.Node).Snapshot.Index, "the log was enough")
	miss("c", 40)
	require.NotZero(t, kept(t, follower.Node).Snapshot.Index, "it received a snapshot")

	require.NoError(t, follower.CompactNow(t.Context()))
	require.Less(t, kept(t, follower.Node).BoltDB, int64(2*mib), "the entries before the gap are gone")
	follower.restart(t)
	require.Equal(t, []string{"a", "b", "c"}, uploads(t, follower.Node))
}

func TestCompactor_PostponesTrimmingWithoutALeader(t *testing.T) {
	t.Parallel()
	on, all := clusterWith(t, (*consensus.Config).ManualCompaction)
	leader := leading(t, all)
	follower := all[slices.IndexFunc(all, func(m *member) bool { return m != leader })]
	prepareUploads(t, leader.Node)
	upload(t, leader.Node, "a", 12)
	require.NoError(t, follower.Sync(t.Context()))
	on.isolate(follower.name, false)
	require.Eventually(t, func() bool { return follower.Leader() == "" }, patience, 10*time.Millisecond)
	require.NoError(t, follower.CompactNow(t.Context()))
	require.EqualValues(t, 1, kept(t, follower.Node).First)

	on.isolate(follower.name, true)
	require.Eventually(t, func() bool {
		return follower.CompactNow(t.Context()) == nil && kept(t, follower.Node).First > 1
	}, patience, 10*time.Millisecond)
}

func TestCompactor_SnapshotsAreProportionalAndDoNotRepeat(t *testing.T) {
	t.Parallel()
	n := manual(t, t.TempDir())
	prepareUploads(t, n)
	sizes := map[string]int64{}
	for i := range 16 {
		upload(t, n, fmt.Sprint("file", i), 4)
		require.NoError(t, n.CompactNow(t.Context()))
		k := kept(t, n)
		sizes[k.Snapshot.ID] = k.Snapshot.Size
		require.NoError(t, n.CompactNow(t.Context()))
		require.Equal(t, k, kept(t, n), "a second round has nothing to do")
	}
	var total int64
	for _, size := range sizes {
		total += size
	}
	require.Greater(t, total, int64(5*mib))
	require.Less(t, total, int64(2*16*mib))
}

func TestSnapshotIfDue_CountsRecords(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := manual(t, dir)
	prepareUploads(t, n)
	require.NoError(t, n.SnapshotIfDue())
	require.Zero(t, kept(t, n).Snapshot.Index)
	many(t, n, "q", 150) // few bytes and few entries, but many records
	require.NoError(t, n.Close())

	n = manual(t, dir) // the replay counts too
	require.NoError(t, n.Sync(t.Context()))
	require.NoError(t, n.SnapshotIfDue())
	require.Equal(t, n.Store().AppliedIndex(), kept(t, n).Snapshot.Index)
}

func TestCompactor_WaitsForDiskSpace(t *testing.T) {
	t.Parallel()
	var scarce atomic.Bool
	n, err := openWith(t, t.TempDir(), true, func(c *consensus.Config) {
		c.ManualCompaction()
		c.Room = func(bytes int64) error {
			if bytes > 0 && scarce.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
	})
	require.NoError(t, err)
	prepareUploads(t, n)
	upload(t, n, "deleted", 16)
	commit(t, n, &state.UploadsDropped{IDs: []string{"deleted"}})
	before := kept(t, n)
	scarce.Store(true)
	require.ErrorIs(t, n.CompactNow(t.Context()), syscall.ENOSPC)
	require.Equal(t, before, kept(t, n))
	scarce.Store(false)
	require.NoError(t, n.CompactNow(t.Context()))
	after := kept(t, n)
	require.Less(t, after.State+after.BoltDB+after.Snapshot.Size, int64(3*mib))
}

func TestOpen_RemovesAnUnfinishedSnapshot(t *testing.T) {
	t.Parallel()
	dir := used(t, consensus.LogBolt)
	unfinished := filepath.Join(dir, "snapshots", "2-400-1.tmp")
	require.NoError(t, os.CopyFS(unfinished, os.DirFS(one(t, filepath.Join(dir, "snapshots", "*")))))
	n, err := open(t, dir, false)
	require.NoError(t, err)
	require.Equal(t, 300, projects(t, n))
	require.NoDirExists(t, unfinished)
}

func TestBatchLength_IsBoundedByBytes(t *testing.T) {
	entries := func(count, size int) []*raft.Log {
		return slices.Repeat([]*raft.Log{{Data: make([]byte, size)}}, count)
	}
	require.Equal(t, 512, consensus.BatchLength(entries(512, 200)))
	require.Equal(t, 4, consensus.BatchLength(entries(512, 128<<10)))
	require.Equal(t, 1, consensus.BatchLength(entries(2, mib)))
}
