package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestDefaultLimits_FitTheQuota(t *testing.T) {
	configured := state.Limits{MilliCPUs: 3000, MemoryBytes: 8 << 30}
	for name, c := range map[string]struct {
		site, project state.Quota
		replicas      int
		want          state.Limits
	}{
		"no quota":       {},
		"instance quota": {project: state.Quota{Running: count(1)}},
		"large quota":    {project: state.Quota{MilliCPUs: count(64000)}, want: state.Limits{MilliCPUs: 1000}},
		"small quota":    {site: state.Quota{MemoryBytes: count(1 << 30)}, want: state.Limits{MemoryBytes: 256 << 20}},
		"empty quota":    {project: state.Quota{MilliCPUs: count(0), MemoryBytes: count(0)}, want: state.MinLimits},
		"replicas": {project: state.Quota{MilliCPUs: count(4000)}, replicas: 7,
			want: state.Limits{MilliCPUs: 500}},
		"configured": {site: state.Quota{Defaults: configured},
			project: state.Quota{Defaults: state.Limits{MilliCPUs: 200}},
			want:    state.Limits{MilliCPUs: 200, MemoryBytes: 8 << 30}},
		"configured above the quota": {site: state.Quota{Defaults: configured},
			project: state.Quota{MilliCPUs: count(2000)},
			want:    state.Limits{MilliCPUs: 1000, MemoryBytes: 8 << 30}},
	} {
		f := newFixture(t)
		f.must(&state.FeatureLevelReached{Level: state.Level7})
		f.must(&state.QuotaSet{Quota: c.site})
		f.must(&state.QuotaSet{Project: "p1", Quota: c.project})
		f.view(func(tx *state.Tx) error {
			got, err := tx.DefaultLimits("p1", &spec.Spec{Replicas: c.replicas})
			require.Equal(t, c.want, got, name)
			return err
		})
	}
}

// requireCounted checks that every running instance has limits, and that the quota counts exactly those.
func (s *site) requireCounted() {
	var sum state.Used
	for _, in := range s.all() {
		if l := in.Limits(); in.Status.Active() {
			require.NotZero(s, l.MilliCPUs)
			require.NotZero(s, l.MemoryBytes)
			sum.Running++
			sum.MilliCPUs += l.MilliCPUs
			sum.MemoryBytes += l.MemoryBytes
		}
	}
	require.NotZero(s, sum)
	require.Equal(s, sum, s.used("p1"))
}

func TestDefaultLimits_DeploymentsUnderALaterQuota(t *testing.T) {
	eachMode(t, func(t *testing.T, mode string) {
		s := runningSite(t, mode)
		s.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: count(500), MemoryBytes: count(1 << 30)}})
		for _, step := range []struct {
			command string
			limit   int64
		}{{"good 2", 0}, {"good 3", 100}, {"good 4", 0}} {
			s.must(s.deployment(step.command, func(to *spec.Spec) { to.LimitMilliCPUs = step.limit }))
			s.settle()
			require.Equal(t, step.command, s.open("u1"))
			s.settle()
			s.requireCounted()
			require.LessOrEqual(t, s.used("p1").MilliCPUs, int64(500))
		}
	})
}

func TestDefaultLimits_ReplaceARemovedLimit(t *testing.T) {
	s := runningSite(t, "single")
	s.must(s.deployment("good 2", func(to *spec.Spec) { to.LimitMilliCPUs, to.LimitMemory = 100, 1<<30 }))
	s.settle()
	s.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: count(4000)}})
	s.must(s.updated(func(to *spec.Spec) { to.LimitMilliCPUs = 0 }))
	s.settle()
	require.Equal(t, state.Used{Running: 1, MilliCPUs: 1000, MemoryBytes: 1 << 30}, s.used("p1"))
}

func TestDefaultLimits_UnderAFullQuota(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Level7})
	f.made("old", nil)
	require.NoError(t, f.act("old", state.Start).Err)
	f.done("old", state.Running)
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: count(4000)}})
	f.made("large", func(c *state.FlatContainer) { c.ReservedMilliCPUs = 4000 })
	require.NoError(t, f.act("large", state.Start).Err)
	f.made("new", nil)
	require.ErrorContains(t, f.act("new", state.Start).Err, "cpu_limit in kiosc.yaml")
	require.NoError(t, f.act("old", state.Restart).Err, "it keeps its share")
	require.Equal(t, state.Used{Running: 2, MilliCPUs: 4000}, f.used("p1"))
}
