package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
)

// requireLosslessSplit upgrades a copy of a state, and compares everything that queries return of its containers.
func requireLosslessSplit(t *testing.T, from replica) {
	read := func(r replica) (all []any) {
		r.view(func(tx *Tx) {
			for _, c := range allOf(t, tx.EachContainer) {
				c.Revision, c.Primary = 0, nil
				c.Status.Used = UsedImage{} // a pool's outdated value is corrected
				all = append(all, c)
			}
			for _, in := range allOf(t, tx.EachInstance) {
				for _, f := range spec.Fields {
					all = append(all, f.Value.Text(&in.Spec))
				}
				for _, k := range in.Spec.SecretKeys {
					all = append(all, in.Secrets[k])
				}
				log, err := tx.LogMeta(in.ID)
				require.NoError(t, err)
				in.Revision, in.Spec, in.Secrets = 0, spec.Spec{}, nil
				all = append(all, in, log)
			}
		})
		return all
	}
	upgraded := newReplica(t)
	upgraded.restoreFrom(from)
	require.NoError(t, upgraded.apply(mustEncode(t, &FeatureLevelReached{Level: ReleaseA3110a68}))[0].Err)
	require.Equal(t, read(from), read(upgraded))
	upgraded.view(func(tx *Tx) { invariants{t, tx}.containers() })
}

// BenchmarkSplitRecords measures how long the migration blocks other writes.
func BenchmarkSplitRecords(b *testing.B) {
	old := newReplica(b)
	log := [][]byte{
		mustEncode(b, &FeatureLevelReached{Level: 4}),
		mustEncode(b, &UserCreated{User: User{ID: "u1", Name: "ana", Active: true}}),
		mustEncode(b, &ProjectCreated{Project: Project{ID: "p1", Title: "Mice", Type: TypeProject}, Owner: "u1"}),
	}
	for i := range 10_000 {
		s := spec.Spec{Title: fmt.Sprint(i), Repository: "nginx", Port: 80, Timeout: 60, InactivityDays: 7}
		log = append(log, mustEncode(b, &ContainerCreated{
			Container: FlatContainer{ID: eventID(s.Title), Project: "p1", Spec: s},
		}))
	}
	for batch := range slices.Chunk(log, 200) {
		require.NoError(b, old.apply(batch...)[0].Err)
	}
	for b.Loop() {
		b.StopTimer()
		r := newReplica(b)
		r.restoreFrom(old)
		b.StartTimer()
		r.apply(mustEncode(b, &FeatureLevelReached{Level: ReleaseA3110a68}))
	}
}
