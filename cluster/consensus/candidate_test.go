package consensus_test

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// TestACandidateKnowsOfNoLeader has a leader hand over and be gone, as well as all others. Its last heartbeat comes
// late.
func TestACandidateKnowsOfNoLeader(t *testing.T) {
	t.Parallel()
	on, all := cluster(t)
	l := leading(t, all)
	follower := all[0]
	if follower == l {
		follower = all[1]
	}
	on.isolate(follower.name, false)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	old := raft.NewNetworkTransport(nameless{&faultyLayer{listener, "the old leader", on}}, 1, patience, io.Discard)
	defer old.Close()
	to, at := raft.ServerID(follower.name), raft.ServerAddress(follower.addr)
	head := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.name), Addr: []byte(l.addr)}
	term := follower.Term()
	require.NoError(t, old.TimeoutNow(to, at, &raft.TimeoutNowRequest{RPCHeader: head}, &raft.TimeoutNowResponse{}))
	require.Eventually(t, func() bool { return follower.Term() > term }, patience, time.Millisecond)
	beat := &raft.AppendEntriesRequest{RPCHeader: head, Term: follower.Term()}
	require.NoError(t, old.AppendEntries(to, at, beat, &raft.AppendEntriesResponse{}))
	require.Eventually(t, func() bool { return follower.Leader() == "" }, patience, 10*time.Millisecond)
	require.Eventually(t, func() bool { return follower.LeaderlessFor() > 0 }, patience, 10*time.Millisecond)

	on.isolate(follower.name, true)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, follower.WaitLeader(ctx))
	require.NoError(t, follower.Sync(ctx))
}

// TestLeaderlessFor_AtHandOvers never takes a loss for an old one: whoever waits for the next leader would give up at
// once.
func TestLeaderlessFor_AtHandOvers(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	leading(t, all)
	ended := make(chan struct{})
	wrong := make(chan time.Duration, 3*len(all))
	var watching sync.WaitGroup
	for i := range 3 * len(all) { // some ask at once, as callers do
		m := all[i%len(all)]
		watching.Go(func() {
			pause := time.NewTicker(50 * time.Microsecond)
			defer pause.Stop()
			for there := time.Now(); ; {
				asked := time.Now()
				gone := m.LeaderlessFor()
				if gone > time.Since(there)+time.Millisecond {
					wrong <- gone
					return
				}
				if gone == 0 {
					there = asked
				}
				select {
				case <-ended:
					return
				case <-pause.C:
				}
			}
		})
	}
	for range 8 {
		l := leading(t, all)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_ = l.TransferLeadership(ctx) // the next attempt does where this one fails
		cancel()
	}
	close(ended)
	watching.Wait()
	require.Empty(t, wrong)
}

// nameless is a layer as Raft knows it.
type nameless struct{ *faultyLayer }

func (l nameless) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	l.on.mu.Lock()
	node := l.on.names[string(to)]
	l.on.mu.Unlock()
	return l.faultyLayer.Dial(node, string(to), timeout)
}
