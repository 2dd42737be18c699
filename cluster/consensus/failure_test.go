package consensus_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// TestFailure_OfANewerFeatureLevel has a node apply what only a newer kiosc knows.
func TestFailure_OfANewerFeatureLevel(t *testing.T) {
	t.Parallel()
	n, err := open(t, t.TempDir(), true)
	require.NoError(t, err)
	_, err = n.Propose(t.Context(), &state.UserCreated{User: state.User{ID: "u1", Name: "ana"}})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = n.Propose(ctx, &state.FeatureLevelReached{Level: state.KnownLevel + 1})
	require.Equal(t, fault.Unavailable, fault.CodeOf(err))
	require.ErrorIs(t, n.Failed(t.Context()), state.ErrNewer)

	at := n.Store().AppliedIndex()
	ctx, cancel = context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.Error(t, n.Sync(ctx), "nothing more is applied")
	require.Equal(t, at, n.Store().AppliedIndex())
	require.ErrorContains(t, n.Snapshot(), state.ErrNewer.Error(), "and no snapshot says otherwise")
}

// pipelineCount is a log that counts a node's open replication pipelines.
type pipelineCount struct{ atomic.Int32 }

func (c *pipelineCount) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("pipelining replication")) {
		c.Add(1)
	} else if bytes.Contains(line, []byte("aborting pipeline replication")) {
		c.Add(-1)
	}
	return len(line), nil
}

func TestFailure_LeaderClosesWhileReplicating(t *testing.T) {
	t.Parallel()
	pipelines := map[string]*pipelineCount{}
	_, all := clusterWith(t, func(c *consensus.Config) {
		pipelines[c.NodeID] = new(pipelineCount)
		c.Logger = slog.New(slog.NewTextHandler(pipelines[c.NodeID], &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	var leader *member
	require.Eventually(t, func() bool {
		for _, m := range all {
			if m.Leading() && pipelines[m.name].Load() > 0 {
				leader = m
			}
		}
		return leader != nil
	}, patience, 10*time.Millisecond, "a leader replicates")

	require.NoError(t, leader.FailWithEmptyCache(errors.New("an entry cannot be applied")))
	require.Eventually(t, func() bool { return pipelines[leader.name].Load() == 0 }, patience, 10*time.Millisecond,
		"the failure ends the replication")
	closed := make(chan error, 1)
	go func() { closed <- leader.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(patience):
		leader.on.mu.Lock()
		defer leader.on.mu.Unlock()
		delete(leader.on.nodes, leader.name) // or else the cleanup would wait too
		t.Fatal("Close does not return")
	}
}
