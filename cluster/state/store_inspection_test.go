package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

func TestInspection_FindsAllSealedValues(t *testing.T) {
	f := newFixture(t)
	want := f.secrets(func(context string) []byte { return []byte("sealed for " + context) })
	snapshot, err := f.store.Snapshot()
	require.NoError(t, err)
	defer snapshot.Close()
	got := map[string]string{}
	in := state.Inspection{Sealed: func(v state.SealedValue) { got[v.Context] = string(v.Sealed) }}
	require.NoError(t, snapshot.Records(in.Visit))
	require.Equal(t, want, got)
}

func TestInspection_RejectsANewerFeatureLevel(t *testing.T) {
	level := store.Record{Bucket: store.Meta, Key: []byte("level"), Value: []byte{0, byte(state.KnownLevel + 1)}}
	require.ErrorIs(t, new(state.Inspection).Visit(level), state.ErrNewer)
}
