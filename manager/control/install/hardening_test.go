package install_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/install"
)

func TestHardening_InstallationGetsTheSitesGuards(t *testing.T) {
	t.Parallel()
	none := egress.Policy{Restricted: true}
	for name, c := range map[string]struct {
		guard state.Command
		got   func(r *run) any
		want  any
	}{
		"site's egress policy": {&state.SiteNetworkChanged{Egress: &none}, func(r *run) any { return r.Egress }, none},
		"locked egress policy": {
			&state.EgressChanged{Project: "p1", Policy: &none, Locked: new(true), Superuser: true},
			func(r *run) any { return r.Egress },
			none,
		},
		"disk limit below the app's own": {
			&state.QuotaSet{Quota: state.Quota{Layer: state.SizeLimit{Max: 32 << 20}}},
			func(r *run) any { return r.MaxDisk },
			int64(32 << 20),
		},
		"limits that the quota has counted": {
			&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: new(int64(500)), Running: new(int64(1))}},
			func(r *run) any { return []int64{r.Limits.LimitMilliCPUs, r.Limits.LimitMemory} },
			[]int64{500, 1 << 30},
		},
		"sandbox": {
			&state.QuotaSet{},
			func(r *run) any {
				l := r.Limits
				return []any{l.MaxProcesses, l.NoFileHard, l.Capabilities, l.GPUs, len(l.DataMounts) + len(l.Volumes)}
			},
			[]any{int64(9), int64(99), []string{"SYS_PTRACE"}, 0, 0},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.settings = install.Settings{MaxProcesses: 9, NoFileHard: 99, Capabilities: []string{"SYS_PTRACE"}}
			f.do(c.guard)
			f.create("p1", "a", "one", func(s *spec.Spec) {
				s.LimitMilliCPUs, s.LimitMemory, s.LayerLimit, s.GPUs = 500, 1<<30, 2<<30, 1
				s.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}}
			})
			f.start("a", image)
			require.Equal(t, c.want, c.got(f.runs[0]))
		})
	}
}

func TestHardening_InstallationKeepsToTheDefaultLimits(t *testing.T) {
	f := newFixture(t)
	f.do(&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: new(int64(2000))}})
	f.create("p1", "a", "one")
	f.start("a", image)
	require.EqualValues(t, 500, f.runs[0].Limits.LimitMilliCPUs)
}

func TestHardening_DependenciesCountTowardsTheImageQuota(t *testing.T) {
	f := newFixture(t)
	f.create("p1", "a", "one")
	f.do(&state.QuotaSet{Project: "p1", Quota: state.Quota{ImageBytes: new(int64(0))}})
	_, _, err := f.ensure("a")
	require.ErrorContains(t, err, "image quota")
	require.Empty(t, f.stored())
}
