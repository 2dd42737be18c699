package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestVolume_EpochFollowsTheCurrentCopy(t *testing.T) {
	f := newVolumeFixture(t)
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n3", Name: "host3", Role: state.AgentNode}})
	ref := state.VolumeRef{Project: "p1", Name: "home-" + volumeUser}
	requireVolume := func(host string, epoch uint64) {
		t.Helper()
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			v, err := tx.Volume(ref)
			require.Equal(t, []any{volumeUser, host, epoch}, []any{v.Owner, v.Host, v.Epoch})
			return err
		}))
	}
	f.reportVolumes("n2", ref.Name)
	f.reportVolumes("n3", ref.Name)
	requireVolume("n2", 1)
	f.reportVolumes("n2")
	requireVolume("n3", 2)
	f.must(&state.VolumesReported{Node: "n3", Recreated: []state.VolumeRef{ref}, At: t0})
	requireVolume("n3", 3)
	f.reportVolumes("n3")
	f.reportVolumes("n2", ref.Name)
	requireVolume("n2", 4)
}
