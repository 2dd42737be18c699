package webui_test

import (
	"context"
	"encoding/json"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/manager/client"
	"kiosc/manager/control/usage"
)

// fakeUsage stands in for figures that come from Docker hosts over minutes.
type fakeUsage struct {
	mu     sync.Mutex
	of     usage.Query
	report client.UsageReport
	err    error
}

func (f *fakeUsage) Report(_ context.Context, of usage.Query) (client.UsageReport, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.of = of
	return f.report, f.err
}

func (f *fakeUsage) set(r client.UsageReport, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report, f.err = r, err
}

func TestFiguresArePlotted(t *testing.T) {
	s := newSite(t)
	c := s.Container("app")
	require.Contains(t, s.get("owner", "/containers/detail/"+c).body, "No data yet.")
	s.figures.set(client.UsageReport{}, fault.New(fault.Unavailable, "No leader."))
	require.Contains(t, s.get("owner", "/containers/detail/"+c).body, "No data yet.", "the page comes all the same")
	require.Equal(t, 503, s.get("guest", "/containers/ajax/figures/container/"+c).status)

	use := func(cpu float64) client.Usage {
		return client.Usage{CPU: cpu, Memory: 512 << 20, Received: 12_300, Sent: 0}
	}
	now := use(1.5)
	s.figures.set(client.UsageReport{
		Now:         &now,
		MemoryLimit: 1 << 30,
		Containers:  1,
		Restarts:    2,
		Step:        15,
		Points: []client.UsagePoint{
			{At: 1500, Usage: use(1)}, {At: 1515, Usage: use(2)}, {At: 1560, Usage: use(0)},
			{At: 1575, Usage: use(1.5)}},
	}, nil)
	page := s.get("owner", "/containers/detail/"+c).body
	for _, text := range []string{"1.50 CPUs", "peak 2.00 CPUs (last minute)", "512 MiB", "of 1 GiB", "12.3 kB/s",
		"0 kB/s",
		"Restarts in the last 60 minutes: 2."} {
		require.Contains(t, page, text)
	}
	require.Contains(t, page, `d="M0 20L40 20L80 1M160 39L200 39L240 10.5"`, "a gap, and the highest at the top")
	require.Equal(t, usage.Query{Container: c}, s.figures.of)

	var live struct {
		Every int
		Plots []struct{ Key, Value, Line string }
	}
	require.NoError(t, json.Unmarshal([]byte(s.get("guest", "/containers/ajax/figures/project/"+s.Project).body),
		&live))
	require.Equal(t, 15, live.Every)
	require.Equal(t, usage.Query{Project: s.Project}, s.figures.of)
	require.Equal(t, "1.50 CPUs", live.Plots[0].Value)
	require.Contains(t, s.get("guest", "/containers/"+s.Project).body, "Usage of all apps")

	idle := client.Usage{CPU: 0.001, Received: 36.6}
	s.figures.set(client.UsageReport{Now: &idle, Step: 15, Points: []client.UsagePoint{{At: 15, Usage: idle}}}, nil)
	page = s.get("owner", "/containers/detail/"+c).body
	require.Contains(t, page, `d="M0 `, "the first point fills the plot")
	require.Contains(t, page, "peak &lt; 0.01 CPUs (last 15 seconds)")
	require.Contains(t, page, "&lt; 1 kB/s")
	s.figures.set(client.UsageReport{Now: &idle, Step: 15, Points: []client.UsagePoint{{At: 15}, {At: 3600}}}, nil)
	require.Contains(t, s.get("owner", "/containers/detail/"+c).body, "(last hour)")
}
