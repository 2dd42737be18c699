package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestManagerSecret_IsReplacedBySomebodyWhoHasSeenIt(t *testing.T) {
	f := newFixture(t)
	set := func(sealed, was string) *state.ManagerSecretSet {
		return &state.ManagerSecretSet{Name: "a", Sealed: []byte(sealed), Was: state.SealedSum([]byte(was))}
	}
	f.refused(fault.Conflict, set("1", "0"))
	f.must(set("1", ""))
	f.refused(fault.Conflict, set("2", ""))
	f.must(set("2", "1"))
	f.refused(fault.Conflict, set("3", "1"))
	f.refused(fault.Invalid, set("", "2"))
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		require.Equal(t, "2", string(tx.ManagerSecret("a")))
		require.Nil(t, tx.ManagerSecret("b"))
		return nil
	}))
}
