package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestPicture_GoesWithItsContainer(t *testing.T) {
	f := newFixture(t)
	f.made("c1", nil)
	set := func(text, kind string) *state.PictureSet {
		return &state.PictureSet{Container: "c1", Picture: state.Picture{Type: kind, Data: []byte(text)}}
	}
	has := func() (there bool) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			_, there, err = tx.Picture("c1")
			return err
		}))
		return there
	}
	first := f.must(set("one", "image/png")).(state.Container)
	second := f.must(set("two", "image/jpeg")).(state.Container)
	require.NotEqual(t, first.Picture, second.Picture)
	f.refused(fault.Invalid, set("<svg/>", "image/svg+xml"))
	f.refused(fault.Invalid, set(string(make([]byte, state.MaxPicture+1)), "image/png"))
	require.Empty(t, f.must(set("", "")).(state.Container).Picture)
	require.False(t, has())

	f.must(set("one", "image/png"))
	require.True(t, has())
	f.start("c1", "d1")
	f.act("c1", state.Delete)
	c, _ := f.container("c1")
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: c.Status.Generation, Seq: 9, Done: true,
		State: state.Deleted, Time: t0})
	require.False(t, has())
}
