package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

var things = []byte("things")

var schema = store.Schema{
	Format:  1,
	Buckets: [][]byte{things},
	Check:   func(*store.Tx, uint64) error { return nil },
	Migrate: func(*store.Tx, uint64) error { return nil },
}

func open(t *testing.T) *store.Store {
	t.Helper()
	s, err := store.Open(filepath.Join(t.TempDir(), "store.db"), schema)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// put is a change that stores a number under a name, and is then refused or fails.
func put(index uint64, name string, refused, failure error) store.Change {
	return store.Change{Index: index, Make: func(tx *store.Tx) (error, error) {
		tx.Touch(name)
		return refused, errors.Join(tx.Put(things, []byte(name), index), failure)
	}}
}

// have is all that a store has.
func have(t *testing.T, s *store.Store) map[string]uint64 {
	t.Helper()
	all := make(map[string]uint64)
	require.NoError(t, s.View(func(tx *store.Tx) error {
		return store.Each(tx, things, nil, func(k []byte, v uint64) bool {
			all[string(k)] = v
			return true
		})
	}))
	return all
}

func TestApply(t *testing.T) {
	refused := errors.New("refused")
	s := open(t)
	require.NoError(t, s.Apply([]store.Change{put(1, "a", nil, nil), put(2, "b", refused, nil), put(3, "c", nil, nil)}))
	require.Equal(t, map[string]uint64{"a": 1, "c": 3}, have(t, s), "only the refused one is undone")
	require.Equal(t, uint64(3), s.AppliedIndex())

	require.NoError(t, s.Apply([]store.Change{put(3, "again", nil, nil), put(4, "d", nil, nil)}))
	require.Equal(t, map[string]uint64{"a": 1, "c": 3, "d": 4}, have(t, s), "what was applied before is passed over")

	require.NoError(t, s.Apply([]store.Change{put(5, "e", refused, nil)}))
	require.Equal(t, uint64(5), s.AppliedIndex(), "a refused change counts as made")

	damage := errors.New("damaged")
	require.ErrorIs(t, s.Apply([]store.Change{put(6, "f", nil, nil), put(7, "g", nil, damage)}), damage)
	require.Equal(t, uint64(5), s.AppliedIndex())
	require.Equal(t, map[string]uint64{"a": 1, "c": 3, "d": 4}, have(t, s))
}

func TestWatch(t *testing.T) {
	s := open(t)
	a, stopA := s.Watch("a")
	defer stopA()
	b, stopB := s.Watch("b")
	require.NoError(t, s.Apply([]store.Change{put(1, "a", nil, nil), put(2, "b", errors.New("refused"), nil)}))
	require.Len(t, a, 1)
	require.Empty(t, b, "nothing came of it")
	require.NoError(t, s.Apply([]store.Change{put(3, "a", nil, nil)}))
	require.Len(t, a, 1, "merged with the unread one")
	stopB()
	require.NoError(t, s.Apply([]store.Change{put(4, "b", nil, nil)}))
	require.Empty(t, b)
}

func TestWaitIndex(t *testing.T) {
	s := open(t)
	waited := make(chan error, 1)
	go func() { waited <- s.WaitIndex(context.Background(), 1) }()
	require.NoError(t, s.Apply([]store.Change{put(1, "a", nil, nil)}))
	require.NoError(t, <-waited)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	require.ErrorIs(t, s.WaitIndex(ctx, 2), context.Canceled)
}

func TestRestore(t *testing.T) {
	s := open(t)
	require.NoError(t, s.Apply([]store.Change{put(1, "a", nil, nil)}))
	snap, err := s.Snapshot()
	require.NoError(t, err)
	require.NoError(t, s.Apply([]store.Change{put(2, "b", nil, nil)})) // after the snapshot
	var copied bytes.Buffer
	_, err = snap.WriteTo(&copied)
	require.NoError(t, errors.Join(err, snap.Close(), snap.Close()))

	other := open(t)
	woken, stop := other.Watch("anything")
	defer stop()
	require.NoError(t, other.Restore(&copied))
	require.Len(t, woken, 1)
	require.False(t, other.UntouchedSince(0, "anything"))
	require.True(t, other.UntouchedSince(1, "anything"))
	require.Equal(t, uint64(1), other.AppliedIndex())
	require.Equal(t, map[string]uint64{"a": 1}, have(t, other))

	require.Error(t, other.Restore(strings.NewReader("garbage")))
	require.Equal(t, map[string]uint64{"a": 1}, have(t, other), "a bad snapshot leaves all as it was")
}

func TestOpen_Refuses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	s, err := store.Open(path, schema)
	require.NoError(t, err)
	_, err = store.Open(path, schema)
	require.ErrorIs(t, err, store.ErrLocked)
	require.NoError(t, s.Close())

	newer := errors.New("newer")
	old := schema
	old.Check = func(_ *store.Tx, format uint64) error {
		require.Equal(t, uint64(1), format)
		return newer
	}
	_, err = store.Open(path, old)
	require.ErrorIs(t, err, newer)
}

func TestOpen_Migrates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	s, err := store.Open(path, schema)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	third := schema
	third.Format = 3
	third.Migrate = func(tx *store.Tx, from uint64) error {
		return tx.Put(things, fmt.Append(nil, "from ", from), from)
	}
	for range 2 { // nothing is left to do for the second time
		s, err = store.Open(path, third)
		require.NoError(t, err)
		require.Equal(t, map[string]uint64{"from 1": 1, "from 2": 2}, have(t, s))
		require.NoError(t, s.Close())
		third.Migrate = nil
	}
}

func TestKeys(t *testing.T) {
	s := open(t)
	for i, name := range []string{"a1", "a2", "a3", "b1"} {
		require.NoError(t, s.Apply([]store.Change{put(uint64(i+1), name, nil, nil)}))
	}
	require.NoError(t, s.View(func(tx *store.Tx) error {
		var all, from, before, last []string
		for k := range tx.All(things, []byte("a")) {
			all = append(all, string(k))
		}
		for k := range tx.From(things, []byte("a"), []byte("a2")) {
			from = append(from, string(k))
		}
		for k := range tx.Before(things, []byte("a"), []byte("a3")) {
			before = append(before, string(k))
		}
		for k := range tx.Before(things, nil, []byte("z")) {
			last = append(last, string(k))
		}
		require.Equal(t, []string{"a1", "a2", "a3"}, all)
		require.Equal(t, []string{"a2", "a3"}, from)
		require.Equal(t, []string{"a2", "a1"}, before)
		require.Equal(t, []string{"b1", "a3", "a2", "a1"}, last)
		return nil
	}))
}
