package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

// interrupted calls a function before each step of a compaction, which checks its context there.
type interrupted struct {
	context.Context
	step func() error
}

func (c interrupted) Err() error { return c.step() }

// model is a store and the records that it should have.
type model struct {
	*store.Store
	t    *testing.T
	path string
	want map[string]string
}

// newModel has 6 MiB of records and 12 MiB of free pages.
func newModel(t *testing.T) *model {
	m := &model{t: t, path: filepath.Join(t.TempDir(), "store.db"), want: map[string]string{}}
	var err error
	m.Store, err = store.Open(m.path, schema)
	require.NoError(t, err)
	t.Cleanup(func() { m.Close() })
	for i := range 72 {
		m.set(fmt.Sprint("large", i), bytes.Repeat([]byte{byte(i)}, 256<<10))
	}
	for i := 24; i < 72; i++ {
		m.set(fmt.Sprint("large", i), nil)
	}
	return m
}

// set deletes the key if value is nil.
func (m *model) set(key string, value []byte) {
	require.NoError(m.t, m.Apply([]store.Change{{Index: m.AppliedIndex() + 1, Make: func(tx *store.Tx) (error, error) {
		tx.Touch(key)
		if value == nil {
			delete(m.want, key)
			return nil, tx.Delete(things, []byte(key))
		}
		m.want[key] = string(value)
		return nil, tx.PutRaw(things, []byte(key), value)
	}}}))
}

func content(tx *store.Tx) map[string]string {
	all := map[string]string{}
	for k, v := range tx.All(things, nil) {
		all[string(k)] = string(v)
	}
	return all
}

func (m *model) verify() {
	m.t.Helper()
	require.NoError(m.t, m.View(func(tx *store.Tx) error {
		require.True(m.t, maps.Equal(m.want, content(tx)), "the records differ")
		return nil
	}))
	snap, err := m.Snapshot()
	require.NoError(m.t, err)
	defer snap.Close()
	require.Equal(m.t, m.AppliedIndex(), snap.Index)
	require.NoFileExists(m.t, m.path+".compact")
}

func TestCompact_KeepsConcurrentChanges(t *testing.T) {
	m := newModel(t)
	before, err := m.Usage()
	require.NoError(t, err)
	require.Greater(t, before.Free, int64(11<<20))

	// The steps are meta, two batches of things, and two rounds of changed keys. Apply waits during a later one.
	steps := 0
	require.NoError(t, m.Compact(interrupted{t.Context(), func() error {
		if steps++; steps <= 5 {
			m.set(fmt.Sprint("a", steps), []byte{})
			m.set(fmt.Sprint("z", steps), bytes.Repeat([]byte("z"), 400<<10))
			m.set(fmt.Sprint("large", steps), nil)
			m.set("large0", fmt.Append(nil, steps))
			require.NoError(t, m.Apply([]store.Change{put(m.AppliedIndex()+1, "a1", errors.New("refused"), nil)}))
		}
		return nil
	}}))
	require.Equal(t, 6, steps)
	m.verify()
	after, err := m.Usage()
	require.NoError(t, err)
	require.Less(t, after.Free+after.Live, before.Live+before.Free/2)

	m.set("later", []byte("kept"))
	require.NoError(t, m.Close())
	m.Store, err = store.Open(m.path, schema)
	require.NoError(t, err)
	m.verify()
}

func TestCompact_KeepsViewsSnapshotsAndWatches(t *testing.T) {
	m := newModel(t)
	old := maps.Clone(m.want)
	changed, stop := m.Watch("new")
	defer stop()
	snap, err := m.Snapshot()
	require.NoError(t, err)
	defer snap.Close()
	require.NoError(t, m.View(func(tx *store.Tx) error {
		require.NoError(t, m.Compact(t.Context()))
		require.Empty(t, changed)
		m.set("new", []byte("value"))
		m.verify()
		require.True(t, maps.Equal(old, content(tx)))
		return nil
	}))
	require.Len(t, changed, 1)

	var file bytes.Buffer
	_, err = snap.WriteTo(&file)
	require.NoError(t, err)
	require.NoError(t, m.Restore(&file))
	m.want = old
	m.verify()
}

func TestCompact_FailureAtAnyStepChangesNothing(t *testing.T) {
	m := newModel(t)
	for failAt := 1; ; failAt++ {
		steps := 0
		err := m.Compact(interrupted{t.Context(), func() error {
			if steps++; steps == failAt {
				return syscall.ENOSPC
			} else if steps <= 4 {
				m.set("during", fmt.Append(nil, failAt, steps))
			}
			return nil
		}})
		m.set("after", fmt.Append(nil, failAt))
		m.verify()
		if err == nil {
			require.Equal(t, 6, failAt)
			return
		}
		require.True(t, store.IsFull(err), err)
	}
}

func TestCompact_YieldsToRestore(t *testing.T) {
	m := newModel(t)
	snap, err := m.Snapshot()
	require.NoError(t, err)
	var file bytes.Buffer
	_, err = snap.WriteTo(&file)
	require.NoError(t, errors.Join(err, snap.Close()))
	restored := maps.Clone(m.want)
	m.set("not in the snapshot", []byte("value"))
	require.Error(t, m.Compact(interrupted{t.Context(), func() error {
		if file.Len() > 0 {
			require.NoError(t, m.Restore(&file))
		}
		return nil
	}}))
	m.want = restored
	m.verify()
}

func TestOpen_RemovesUnfinishedCopies(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	for _, suffix := range []string{".compact", ".restore"} {
		require.NoError(t, os.WriteFile(path+suffix, []byte("torn"), 0o600))
	}
	s, err := store.Open(path, schema)
	require.NoError(t, err)
	defer s.Close()
	left, err := filepath.Glob(path + "*")
	require.NoError(t, err)
	require.Equal(t, []string{path}, left)
}
