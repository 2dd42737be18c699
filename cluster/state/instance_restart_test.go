package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// TestRestart_ServesUntilTheNewOneIsMade follows a restart whose image can't be had, and one that goes well.
func TestRestart_ServesUntilTheNewOneIsMade(t *testing.T) {
	f := newFixture(t)
	f.placed("c1", nil)
	serves := func() bool {
		c, ok := f.container("c1")
		require.True(t, ok)
		return c.Primary.Serves()
	}
	seq := uint64(1)
	report := func(generation uint64, s state.State, id string, done, kept bool) {
		seq++
		f.must(&state.ContainerReported{
			Container:  "c1",
			Node:       "n1",
			Generation: generation,
			Seq:        seq,
			Done:       done,
			State:      s,
			DockerID:   id,
			Kept:       kept,
			Time:       t0,
		})
	}
	const first = 1 // generation
	require.True(t, serves())

	f.wish("c1", state.Restart, "e2")
	require.True(t, serves(), "nothing was stopped yet")
	report(first+1, state.Running, "d1", false, false)
	require.True(t, serves(), "while the image is pulled")
	report(first+1, state.Running, "d1", true, true)
	require.True(t, serves())
	events := f.events()
	require.Equal(t, state.EventFailed, events[len(events)-1].Status)

	f.wish("c1", state.Restart, "e3")
	report(first+2, state.Created, "new", false, false)
	require.False(t, serves(), "the old one is being stopped")
	report(first+2, state.Running, "new", true, false)
	require.True(t, serves())

	f.wish("c1", state.Stop, "e4")
	require.False(t, serves(), "a stop counts at once")
	require.EqualValues(t, 1, state.LevelOf(&state.ContainerReported{Kept: true}))
}
