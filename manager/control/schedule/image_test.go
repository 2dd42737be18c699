package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/manager/control/schedule"
)

func TestPick_PrefersHostsWithTheImage(t *testing.T) {
	reserved := func(h *schedule.Host) { h.Usage.MemoryBytes = 4 * gib }
	for name, c := range map[string]struct {
		holder   func(*schedule.Host)
		local    bool
		siblings int
		id       string
	}{
		"among equals":                  {id: "b"},
		"although it is a little busy":  {holder: active(2), id: "b"},
		"not if it has many containers": {holder: active(3), id: "a"},
		"not if much is reserved":       {holder: reserved, id: "a"},
		"a local build at any load":     {holder: active(30), local: true, id: "b"},
		"replicas still spread":         {local: true, siblings: 1, id: "a"},
		"not if starts fail there":      {holder: func(h *schedule.Host) { h.Shaky = true }, id: "a"},
	} {
		want := schedule.Want{Spec: &spec.Spec{}, ImageHosts: []string{"b"}, LocalBuild: c.local,
			Siblings: map[string]int{"b": c.siblings}}
		id, _ := schedule.Pick(want, []schedule.Host{host("a", nil), host("b", c.holder)})
		require.Equal(t, c.id, id, name)
	}
}
