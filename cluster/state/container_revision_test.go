package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func (f *fixture) revisions(id string) (list []state.Revision) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		for n := uint64(100); n > 0 && err == nil; n-- {
			var r state.Revision
			if r, _, err = tx.Revision(id, n); r.Number != 0 {
				list = append(list, r)
			}
		}
		return err
	}))
	return list
}

func TestRevisions_TellWhoChangedWhat(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	f.must(&state.ContainerCreated{Container: container("c2"), User: "ana"})
	second := f.update("c1", "2")
	second.User, second.Via = "ben", "[API]"
	f.must(second)
	f.must(f.update("c1", "2")) // changes nothing
	third := f.update("c1", "3")
	third.Spec.Title = "Renamed"
	f.must(third)

	all := f.revisions("c1")
	require.Len(t, all, 3)
	require.Equal(t, []uint64{3, 2, 1}, []uint64{all[0].Number, all[1].Number, all[2].Number})
	require.Equal(t, "ben [API]", all[1].User+" "+all[1].Via)
	require.Equal(t, second.Time, all[1].Time)
	require.Equal(t, "App c1 nginx:1", all[2].Title+" "+all[2].Image())
	var changed []string
	for _, field := range all[0].Changed(&all[1].Spec) {
		changed = append(changed, field.Name)
	}
	require.Equal(t, []string{"title", "tag"}, changed)
	require.Len(t, f.revisions("c2"), 1)

	f.start("c1", "d1")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0})
	c, _ := f.container("c1")
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: c.Status.Generation, Seq: 9, Done: true,
		State: state.Deleted, Time: t0})
	require.Empty(t, f.revisions("c1"))
	require.Len(t, f.revisions("c2"), 1)
}

// TestRevisions_BeginWithTheFeatureLevel keeps the state of older managers the same as that of newer ones.
func TestRevisions_BeginWithTheFeatureLevel(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 3})
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	f.must(f.update("c1", "2"))
	require.Empty(t, f.revisions("c1"))
	f.must(&state.FeatureLevelReached{Level: 4})
	f.must(f.update("c1", "3"))
	all := f.revisions("c1")
	require.Len(t, all, 2)
	require.Equal(t, "ana 3", all[0].User+" "+all[0].Tag)
	require.Equal(t, " 2", all[1].User+" "+all[1].Tag, "nobody knows any more who that was")
}

func TestRevisions_KeepNoSecrets(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.made("c1", func(c *state.FlatContainer) {
		c.Environment = []byte(`{"LEVEL": "info", "PASSWORD": {"a": "swordfish"}, "B": ["PASSWORD"]}`)
	})
	secret := f.update("c1", "1")
	secret.Spec.Environment = []byte(`{"PASSWORD":"<masked>"}`)
	secret.Spec.SecretKeys, secret.Secrets = []string{"PASSWORD"}, map[string][]byte{"PASSWORD": []byte("sealed")}
	f.must(secret)
	all := f.revisions("c1")
	require.Equal(t, []string{"PASSWORD"}, all[0].NewSecrets)
	require.Equal(t, `{"LEVEL": "info", "PASSWORD": "<masked>", "B": ["PASSWORD"]}`, string(all[1].Environment))
	require.Equal(t, []string{"PASSWORD"}, all[1].SecretKeys)

	again := f.update("c1", "1")
	again.Secrets = map[string][]byte{"PASSWORD": []byte("sealed anew")}
	f.must(again)
	all = f.revisions("c1")
	require.Len(t, all, 3, "another value is a change")
	require.Equal(t, []string{"PASSWORD"}, all[0].NewSecrets)
	require.NoError(t, all[2].Validate(state.KnownLevel), "it can be taken back")
}

func TestRevisions_AreBounded(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	for i := range state.MaxRevisions + 5 {
		f.must(f.update("c1", strings.Repeat("2", 1+i%2)))
	}
	all := f.revisions("c1")
	require.Len(t, all, state.MaxRevisions)
	require.EqualValues(t, state.MaxRevisions+6, all[0].Number)
	for i := range 6 {
		long := f.update("c1", "1")
		long.Spec.Environment = []byte(`{"A": "` + strings.Repeat("xy"[i%2:i%2+1], 120<<10) + `"}`)
		long.Spec.Description = strings.Repeat("x", spec.MaxDescription)
		f.must(long)
	}
	require.Len(t, f.revisions("c1"), 5, "as many as have room in 1 MiB")
}
