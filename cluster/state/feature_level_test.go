package state_test

import (
	"encoding/binary"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"kiosc/cluster/state"
)

func TestFeatureLevel_NeverFalls(t *testing.T) {
	f := newFixture(t)
	level := func() (level state.FeatureLevel) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error { level = tx.FeatureLevel(); return nil }))
		return level
	}
	require.Zero(t, level(), "before anybody has told")
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel - 1})
	require.Equal(t, state.KnownLevel, level())
}

func TestFeatureLevel_OfANewerKioscIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	store, err := state.Open(path)
	require.NoError(t, err)
	_, err = store.Apply([]state.Entry{{Index: 1, Command: &state.FeatureLevelReached{Level: state.KnownLevel + 1}}})
	require.ErrorIs(t, err, state.ErrNewer, "from the log")
	require.Zero(t, store.AppliedIndex())
	require.NoError(t, store.Close())

	db, err := bolt.Open(path, 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, db.Update(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte("meta")).Put([]byte("level"),
			binary.BigEndian.AppendUint16(nil, uint16(state.KnownLevel+1)))
	}))
	require.NoError(t, db.Close())
	_, err = state.Open(path)
	require.ErrorIs(t, err, state.ErrNewer, "from a snapshot")
}

func TestFeatureLevel_OfACommandThatIsRecorded(t *testing.T) {
	recorded, err := state.Record(state.Event{}, &state.FeatureLevelReached{})
	require.NoError(t, err)
	require.EqualValues(t, 1, state.LevelOf(recorded))
	recorded, err = state.Record(state.Event{}, &state.Synced{})
	require.NoError(t, err)
	require.Zero(t, state.LevelOf(recorded))
}
