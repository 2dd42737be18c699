package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestFavourites(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1")})
	favourite := func(container, user string) (is bool) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error { is = tx.Favourite(container, user); return nil }))
		return is
	}
	f.must(&state.FavouriteSet{Container: "c1", User: "u1", Favourite: true})
	f.must(&state.FavouriteSet{Container: "c1", User: "u1", Favourite: true})
	require.True(t, favourite("c1", "u1"))
	require.False(t, favourite("c1", "u2"))
	f.must(&state.FavouriteSet{Container: "c1", User: "u1"})
	require.False(t, favourite("c1", "u1"))
	f.refused(fault.NotFound, &state.FavouriteSet{Container: "c9", User: "u1", Favourite: true})
	f.refused(fault.NotFound, &state.FavouriteSet{Container: "c1", User: "u9", Favourite: true})

	f.must(&state.FavouriteSet{Container: "c1", User: "u1", Favourite: true})
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0})
	f.must(&state.ContainerCreated{Container: container("c2")})
	require.False(t, favourite("c1", "u1"), "gone with the container")
}
