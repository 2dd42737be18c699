package state_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestUpdateImage_PullsOnlyFromARegistry(t *testing.T) {
	for digest, pulls := range map[string]bool{"b": true, "": false} {
		inEachMode(t, state.KnownLevel, func(l *revisionLife) {
			l.latest = digest
			l.do(action(state.UpdateImage))
			l.must(action(state.UpdateImage))
			starting := slices.DeleteFunc(l.all(), func(in state.Instance) bool { return !in.Status.Starting() })
			require.Len(l, starting, 1)
			_, exact := starting[0].ExactImage()
			require.False(l, exact)
			require.True(l, starting[0].Status.NewImage, "the agent checks whether a missing digest was lost")
			require.Equal(l, pulls, starting[0].PullsNew())
		})
	}
}

func TestRollback_ReplacesInstancesThatStartWithTheFormerPin(t *testing.T) {
	inEachMode(t, state.KnownLevel, func(l *revisionLife) {
		l.latest = "b"
		l.do(action(state.UpdateImage))
		first := l.must(l.rollback(1)).(state.Container)
		l.do(l.rollback(2))
		second, _ := l.container("c1")
		require.Greater(l, second.Status.Generation, first.Status.Generation)
		l.requireRuns("4 1 b")
	})
}
