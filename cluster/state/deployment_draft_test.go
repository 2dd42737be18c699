package state_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestDeploymentDraft_IsVersionedAndBounded(t *testing.T) {
	f := newFixture(t)
	save := func(app int, after time.Duration) *state.DeploymentDraftSaved {
		return &state.DeploymentDraftSaved{Draft: state.DeploymentDraft{Project: "p1", App: strconv.Itoa(app), User: "u1",
			Sealed: []byte("sealed"), At: t0.Add(after)}}
	}
	stored := func(app int) (ok bool) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			_, ok, err = tx.DeploymentDraft("p1", strconv.Itoa(app), "u1")
			return err
		}))
		return ok
	}
	for app := range 101 {
		f.must(save(app, time.Duration(app)*time.Second))
	}
	require.Equal(t, []bool{false, true}, []bool{stored(0), stored(1)}, "the oldest has made room")
	f.refused(fault.Conflict, save(1, time.Hour))

	f.must(save(101, state.DraftLife+100*time.Second))
	require.Equal(t, []bool{false, true}, []bool{stored(99), stored(100)}, "expired drafts are deleted")

	sweep := &state.BundlesExpired{Project: "p1", At: t0.Add(3 * state.DraftLife)}
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		due, err := sweep.Due(tx)
		require.True(t, due)
		require.Equal(t, []string{"p1"}, tx.ProjectsWithDrafts())
		return err
	}))
	f.must(sweep)
	require.False(t, stored(101))
}
