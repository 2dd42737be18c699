package snapshots_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestMetrics_IgnoreIdleVolumes(t *testing.T) {
	f := newFixture(t)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(f.Controller.Collectors()...)
	value := func(name string) float64 {
		families, err := registry.Gather()
		require.NoError(t, err)
		for _, family := range families {
			if family.GetName() == name {
				return family.Metric[0].Gauge.GetValue()
			}
		}
		require.Fail(t, "no such metric", name)
		return 0
	}
	id, v := f.app("data")
	f.junkRepository(v)
	require.EqualValues(t, 1, value("kiosc_volumes_without_snapshot"))
	require.Zero(t, value("kiosc_snapshot_interval_seconds"), "the schedule is off")
	f.take(v)
	require.Zero(t, value("kiosc_volumes_without_snapshot"))
	require.Positive(t, value("kiosc_snapshot_age_seconds"))
	f.act(id, state.Stop, state.Exited)
	require.Positive(t, value("kiosc_snapshot_age_seconds"), "the app ran after the snapshot")
	f.take(v)
	require.Zero(t, value("kiosc_snapshot_age_seconds"))
}
