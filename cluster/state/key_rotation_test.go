package state_test

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// sealedBy is a value that the cluster key of a number has sealed; 0 is the first key.
func sealedBy(number uint64, context string) []byte {
	if number == 0 {
		return append([]byte{1}, context...)
	}
	return append(binary.BigEndian.AppendUint64([]byte{2}, number), context...)
}

func (f *fixture) rotation() (r state.Rotation, cas [][]byte, keys []uint64) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		if r, _, err = tx.Rotation(); err != nil {
			return err
		}
		if cas, err = tx.CAs(); err != nil {
			return err
		}
		keys, err = tx.KeyNumbers()
		return err
	}))
	return r, cas, keys
}

// advance takes a rotation on after these nodes have followed, which are all that it waits for.
func (f *fixture) advance(at time.Time, nodes ...string) {
	f.Helper()
	r, _, _ := f.rotation()
	advance := &state.RotationAdvanced{ID: r.ID, From: r.Step, At: at}
	for _, n := range nodes {
		f.refused(fault.Conflict, advance)
		f.must(&state.RotationFollowed{ID: r.ID, Step: r.Step, Nodes: []string{n}})
	}
	f.must(advance)
	require.Equal(f, false, f.must(advance), "again")
}

func TestRotation_OfTheCA(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ClusterInitialized{
		Cluster: state.Cluster{ID: "cl", CACertificate: []byte("old"), SealedCAKey: []byte("old key")},
	})
	f.must(&state.NodeRegistered{Node: state.Node{ID: "m1", Name: "m1", Role: state.ManagerNode}})
	f.refused(fault.Invalid, &state.RotationStarted{Rotation: state.Rotation{ID: "r", Of: state.RotateCA}})
	f.must(&state.RotationStarted{
		Rotation: state.Rotation{
			ID:        "r",
			Of:        state.RotateCA,
			StartedAt: t0,
			OtherCA:   []byte("next"),
			NextCAKey: []byte("next key"),
		},
	})
	f.refused(fault.Conflict, &state.RotationStarted{
		Rotation: state.Rotation{ID: "r2", Of: state.RotateKey, OtherKey: 7},
	})
	issues := func(certificate, key string) {
		t.Helper()
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			c, _, err := tx.Cluster()
			require.Equal(t, certificate, string(c.CACertificate))
			require.Equal(t, key, string(c.SealedCAKey))
			return err
		}))
	}

	_, cas, _ := f.rotation()
	require.Equal(t, [][]byte{[]byte("old"), []byte("next")}, cas)
	issues("old", "old key")
	f.advance(t0, "m1", "n1")
	r, cas, _ := f.rotation()
	require.Equal(t, state.Switching, r.Step)
	require.Equal(t, [][]byte{[]byte("next"), []byte("old")}, cas)
	issues("next", "next key")
	f.must(&state.RotationFollowed{ID: "r", Step: state.Spreading, Nodes: []string{"m1"}})
	r, _, _ = f.rotation()
	require.Empty(t, r.Followed, "that was for another step")

	// A host is away: the rotation goes on without it, or once it was removed.
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n2", Name: "away"}})
	f.must(&state.NodeRegistered{Node: state.Node{ID: "n3", Name: "broken"}})
	f.must(&state.RotationFollowed{ID: "r", Step: state.Switching, Nodes: []string{"m1", "n1"}})
	advance := &state.RotationAdvanced{ID: "r", From: state.Switching, At: t0}
	f.refused(fault.Conflict, advance)
	f.must(&state.NodesLeftBehind{Rotation: "r", Nodes: []string{"n2"}})
	f.refused(fault.Conflict, advance)
	f.must(&state.NodeRemoved{Node: "n3"})
	f.must(advance)
	r, cas, _ = f.rotation()
	require.Equal(t, state.Forgetting, r.Step)
	require.Equal(t, [][]byte{[]byte("next")}, cas)
	f.advance(t0, "n1", "m1")
	r, _, _ = f.rotation()
	require.False(t, r.UnderWay())
	require.Equal(t, []string{"n2"}, r.LeftBehind)
	require.Empty(t, r.OtherCA)
	f.refused(fault.Conflict, &state.NodesLeftBehind{Rotation: "r", Nodes: []string{"n1"}})
	f.must(&state.RotationStarted{Rotation: state.Rotation{ID: "r2", Of: state.RotateKey, OtherKey: 7}})
}

func TestRotation_OfTheClusterKey(t *testing.T) {
	const next = 7
	f := newFixture(t)
	f.must(&state.NodeRegistered{Node: state.Node{ID: "m1", Name: "m1", Role: state.ManagerNode}})
	all := f.secrets(func(context string) []byte { return sealedBy(0, context) })
	token := func(number uint64) *state.JoinTokenSet {
		return &state.JoinTokenSet{Role: "agent", Hash: []byte("h"), Sealed: sealedBy(number, "new")}
	}
	start := state.Rotation{ID: "r", Of: state.RotateKey, StartedAt: t0, OtherKey: 5, Overlap: time.Minute}
	f.must(&state.RotationStarted{Rotation: start})
	f.must(&state.RotationFollowed{ID: "r", Step: state.Spreading, Nodes: []string{"m1"}})
	start.OtherKey = next
	f.must(&state.RotationStarted{Rotation: start})
	_, _, keys := f.rotation()
	require.Equal(t, []uint64{0, next}, keys, "the first next one was lost with the manager that had it")
	f.refused(fault.Unavailable, token(next))
	f.advance(t0, "m1") // Docker hosts don't have the key

	_, _, keys = f.rotation()
	require.Equal(t, []uint64{next, 0}, keys)
	f.refused(fault.Conflict, &state.RotationStarted{Rotation: start})
	f.must(token(0))
	f.must(token(next))
	f.refused(fault.Unavailable, token(99))

	// Each value is sealed anew, but for what has changed in the meantime.
	end := &state.RotationAdvanced{ID: "r", From: state.Switching, At: t0.Add(time.Minute)}
	f.must(&state.RotationFollowed{ID: "r", Step: state.Switching, Nodes: []string{"m1"}})
	for _, context := range slices.Sorted(maps.Keys(all)) { // the last one was not changed
		f.refused(fault.Conflict, end)
		was := sha256.Sum256([]byte(all[context]))
		f.must(&state.SecretsResealed{Values: []state.ResealedValue{
			{SealedValue: state.SealedValue{Context: context, Sealed: sealedBy(next, context)}, Was: was[:]}}})
		all[context] = string(sealedBy(next, context))
	}
	all[state.JoinTokenContext("agent")] = string(sealedBy(next, "new"))
	require.Equal(t, all, f.sealed())
	f.refused(fault.Conflict, &state.RotationAdvanced{ID: "r", From: state.Switching, At: t0.Add(time.Minute - 1)})
	f.must(end)
	f.refused(fault.Unavailable, token(0))
	f.must(token(next))
	f.advance(t0, "m1")
	_, _, keys = f.rotation()
	require.Equal(t, []uint64{next}, keys)

	// What is gone is passed over.
	for _, context := range []string{state.SecretContext("gone", "A"), state.SecretContext("c1", "gone"),
		state.RegistryContext("p1", "gone"), state.UpstreamContext("gone"),
		state.ManagerSecretContext("gone")} {
		f.must(&state.SecretsResealed{
			Values: []state.ResealedValue{{
				SealedValue: state.SealedValue{Context: context, Sealed: sealedBy(next, "x")},
			}},
		})
	}
	require.Equal(t, all, f.sealed())
}
