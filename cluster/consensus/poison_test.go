package consensus_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func encoded(t *testing.T, c state.Command) []byte {
	t.Helper()
	raw, err := state.Encode(c)
	require.NoError(t, err)
	return raw
}

func user(name string) *state.UserCreated {
	return &state.UserCreated{User: state.User{ID: name, Name: name}}
}

// poison returns commands that do not decode, as earlier releases encode them.
func poison(t *testing.T) [][]byte {
	t.Helper()
	text := bytes.ReplaceAll(encoded(t, user("Jorg")), []byte("Jorg"), []byte("J\xf6rg"))
	// An empty list becomes one of 2^20 + 1 empty strings.
	long := bytes.Replace(encoded(t, &state.ImageAllowListSet{Patterns: []string{}}), []byte("Patterns\x80"),
		[]byte("Patterns\x9a\x00\x10\x00\x01"+strings.Repeat("\x60", 1<<20+1)), 1)
	return [][]byte{text, long, encoded(t, &state.Recorded{Command: text})}
}

func userNames(t *testing.T, n *consensus.Node) (names []string) {
	t.Helper()
	require.NoError(t, n.Sync(t.Context()))
	require.NoError(t, n.Store().View(func(tx *state.Tx) error {
		users, err := tx.Users()
		for _, u := range users {
			names = append(names, u.Name)
		}
		return err
	}))
	return names
}

// stopped returns the directory of a stopped node with the user ana, and the index of the entry that created her.
func stopped(t *testing.T, kind consensus.LogKind, level state.FeatureLevel) (dir string, index uint64) {
	t.Helper()
	dir = t.TempDir()
	n, err := openLog(t, dir, true, kind)
	require.NoError(t, err)
	for _, c := range []state.Command{&state.FeatureLevelReached{Level: level}, user("ana")} {
		_, err = n.Propose(t.Context(), c)
		require.NoError(t, err)
	}
	index = n.Store().AppliedIndex()
	require.NoError(t, n.Close())
	return dir, index
}

func TestPoison_IsNeverAppended(t *testing.T) {
	t.Parallel()
	dir, _ := stopped(t, "", state.KnownLevel)
	n, err := open(t, dir, false)
	require.NoError(t, err)
	_, err = n.Propose(t.Context(), user("J\xf6rg"))
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	for _, raw := range append(poison(t), []byte{1}, []byte{1, 255, 0, 0xa0}) {
		require.ErrorIs(t, n.Take(nil, raw)(), state.ErrUnstorable, "forwarded: %.40q", raw)
		_, err = n.Propose(t.Context(), &state.Recorded{Command: raw})
		require.ErrorIs(t, err, state.ErrUnstorable, "nested: %.40q", raw)
	}
	require.Equal(t, []string{"ana"}, userNames(t, n))
}

func TestPoison_OfAnEarlierReleaseIsRejectedAtEveryReplay(t *testing.T) {
	t.Parallel()
	dir, _ := stopped(t, "", 4)
	_, err := consensus.AppendOffline(dir, append(poison(t), encoded(t, user("ben")),
		encoded(t, &state.FeatureLevelReached{Level: state.KnownLevel}))...)
	require.NoError(t, err)
	for range 2 {
		n, err := open(t, dir, false)
		require.NoError(t, err)
		require.Equal(t, []string{"ana", "ben"}, userNames(t, n))
		require.NoError(t, n.Close())
	}
}

func TestRecover_SkipsOnlyFailingEntries(t *testing.T) {
	t.Parallel()
	for _, kind := range []consensus.LogKind{consensus.LogBolt, consensus.LogWAL} {
		dir, confirmed := stopped(t, kind, state.KnownLevel)
		bad, err := consensus.AppendOffline(dir, poison(t)[0], encoded(t, user("ben")), []byte{1}, encoded(t, user("cy")))
		require.NoError(t, err)
		n, err := open(t, dir, false)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		require.ErrorContains(t, n.Failed(ctx), fmt.Sprint("--skip-entry ", bad))
		cancel()
		require.NoError(t, n.Close())

		skip := func(indexes ...uint64) error {
			store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
			require.NoError(t, err)
			defer store.Close()
			return consensus.Recover(dir, store, consensus.Member{ID: "one", Address: "127.0.0.1:1"},
				slog.New(slog.DiscardHandler), indexes...)
		}
		// None of the failed attempts may discard the entries behind the failing one.
		require.ErrorContains(t, skip(), fmt.Sprint("--skip-entry ", bad))
		require.ErrorContains(t, skip(bad), fmt.Sprint("--skip-entry ", bad+2))
		require.ErrorContains(t, skip(confirmed, bad, bad+2), "applies without an error")
		require.ErrorContains(t, skip(bad, bad+2, 1000), "no command 1000")
		require.NoError(t, skip(bad, bad+2))
		n, err = open(t, dir, false)
		require.NoError(t, err)
		require.Equal(t, []string{"ana", "ben", "cy"}, userNames(t, n))
	}
}

// A manager waits for such calls before it exits and prints the failure.
func TestFailedNode_CallsReturn(t *testing.T) {
	t.Parallel()
	dir, _ := stopped(t, "", state.KnownLevel)
	_, err := consensus.AppendOffline(dir, []byte{1})
	require.NoError(t, err)
	n, err := open(t, dir, false)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.Error(t, n.Failed(ctx))

	raw, results := encoded(t, user("ben")), make(chan error, 1)
	go func() {
		_, _ = n.Take(nil, raw)(), n.Take(nil, raw)() // the first ends Raft's main goroutine; the outcomes are unknown
		results <- n.AddMember("m2", "127.0.0.1:1")
		results <- n.VerifyLeader()
	}()
	for range 2 {
		select {
		case err := <-results:
			require.Error(t, err)
		case <-ctx.Done():
			t.Fatal("a call waits for Raft forever")
		}
	}
}
