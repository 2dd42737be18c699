package consensus

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// These tests hold what commits.go takes for granted of hashicorp/raft against the version in go.mod. Where one fails
// after an upgrade, turn the hints off (Config.NoCommitHints) until it is clear what has changed;
// docs/internals/decisions has the reasons.

const hintPatience = 20 * time.Second

// applied are the entries that a lone Raft has applied.
type applied struct{ entries chan uint64 }

func (a applied) Apply(l *raft.Log) any               { a.entries <- l.Index; return nil }
func (a applied) Snapshot() (raft.FSMSnapshot, error) { return nil, io.ErrUnexpectedEOF }
func (a applied) Restore(io.ReadCloser) error         { return io.ErrUnexpectedEOF }

// bareRaft is the library alone, as the node "us" of a cluster with "them", whose messages are the test's.
func bareRaft(t *testing.T, change func(*raft.Config)) (us *raft.Raft, log *raft.InmemStore, them *raft.InmemTransport,
	done applied) {
	t.Helper()
	_, ours := raft.NewInmemTransport("us")
	_, them = raft.NewInmemTransport("them")
	ours.Connect("them", them)
	them.Connect("us", ours)
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "us", io.Discard
	change(config)
	log, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	members := raft.Configuration{Servers: []raft.Server{{ID: "us", Address: "us"}, {ID: "them", Address: "them"}}}
	require.NoError(t, raft.BootstrapCluster(config, log, log, snapshots, ours, members))
	done = applied{make(chan uint64, 10)}
	us, err := raft.NewRaft(config, done, log, log, snapshots, ours)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, us.Shutdown().Error()) })
	return us, log, them, done
}

// TestHintsCommitWhatAFollowerHas sends a follower hints that are right, and all kinds that must do nothing.
func TestHintsCommitWhatAFollowerHas(t *testing.T) {
	t.Parallel()
	us, log, them, done := bareRaft(t, func(c *raft.Config) {
		c.HeartbeatTimeout, c.ElectionTimeout = time.Hour, time.Hour
	})
	send := func(request *raft.AppendEntriesRequest) (taken bool) {
		t.Helper()
		var answer raft.AppendEntriesResponse
		require.NoError(t, them.AppendEntries("us", "us", request, &answer))
		return answer.Success
	}
	entries := hint("them", them, 1, 1)
	entries.Term = 2
	for i := uint64(2); i <= 5; i++ {
		entries.Entries = append(entries.Entries, &raft.Log{Index: i, Term: 2, Type: raft.LogCommand})
	}
	require.True(t, send(entries))
	require.EqualValues(t, 1, us.CommitIndex(), "entries alone commit nothing")

	require.True(t, send(hint("them", them, 3, 2)))
	require.EqualValues(t, 3, us.CommitIndex())
	require.EqualValues(t, 2, <-done.entries)
	require.EqualValues(t, 3, <-done.entries)
	require.True(t, send(hint("them", them, 2, 2)), "one that comes late")
	require.EqualValues(t, 3, us.CommitIndex())
	_, leader := us.LeaderWithID()
	require.EqualValues(t, "them", leader)

	require.False(t, send(hint("them", them, 6, 2)), "it lacks the entry")
	require.False(t, send(hint("them", them, 5, 3)), "its entry is of another term")
	require.False(t, send(hint("them", them, 5, 2)), "it has seen a later term")
	require.EqualValues(t, 3, us.CommitIndex())
	last, err := log.LastIndex()
	require.NoError(t, err)
	require.EqualValues(t, 5, last, "no hint removes entries")
	require.Empty(t, done.entries)
}

// TestHintsAreWhatRaftSends compares a hint with the message by which Raft itself informs a follower, a CommitTimeout
// later.
func TestHintsAreWhatRaftSends(t *testing.T) {
	t.Parallel()
	us, _, them, done := bareRaft(t, func(*raft.Config) {})
	var written uint64
	timeout := time.After(hintPatience)
	for {
		select {
		case index := <-done.entries:
			written = index
		case <-timeout:
			t.Fatal("Raft sends no such message")
		case rpc := <-them.Consumer():
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
			switch request := rpc.Command.(type) {
			case *raft.RequestPreVoteRequest:
				rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Term: request.Term, Granted: true}, nil)
			case *raft.RequestVoteRequest:
				rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header, Term: request.Term, Granted: true}, nil)
			case *raft.AppendEntriesRequest:
				got := *request // which is Raft's again after the answer
				last := got.PrevLogEntry + uint64(len(got.Entries))
				rpc.Respond(&raft.AppendEntriesResponse{
					RPCHeader: header,
					Term:      got.Term,
					LastLog:   last,
					Success:   true,
				}, nil)
				if written == 0 && us.State() == raft.Leader {
					us.Apply(nil, 0)
				}
				if written == 0 || got.LeaderCommitIndex != written || len(got.Entries) > 0 {
					continue
				}
				got.Entries = nil // there are none
				//lint:ignore SA1019 it is for versions of Raft without RPCHeader.Addr
				got.Leader = nil
				require.Equal(t, hint("us", rpcTransport{them}, written, got.Term), &got)
				return
			}
		}
	}
}

// rpcTransport has the address of the node under test.
type rpcTransport struct{ *raft.InmemTransport }

func (rpcTransport) LocalAddr() raft.ServerAddress { return "us" }
