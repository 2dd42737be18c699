package sizes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
)

func TestEpisode_BlamesOnlyWhatFillsTheDisk(t *testing.T) {
	type round struct {
		free       int64 // MiB of 100 GiB, whose mark is 1 GiB
		growth     []int64
		incomplete bool
		fillers    []int
	}
	for name, rounds := range map[string][]round{
		"enough space":        {{free: 1100, growth: []int64{900}}},
		"low but not full":    {{free: 600, growth: []int64{1400}}},
		"one filler":          {{free: 400, growth: []int64{200, 1400, 0}, fillers: []int{1}}},
		"two fillers":         {{free: 0, growth: []int64{900, 100, 1000}, fillers: []int{0, 2}}},
		"a pull":              {{free: 100, growth: []int64{300}}},
		"an app after a pull": {{free: 100, growth: []int64{0}}, {free: 40, growth: []int64{60}, fillers: []int{0}}},
		"a neighbor after the filler": {
			{free: 400, growth: []int64{1600, 0}, fillers: []int{0}},
			{free: 350, growth: []int64{0, 50}},
		},
		"a slow measurement": {
			{free: 0, growth: []int64{0, 200}, incomplete: true},
			{free: 0, growth: []int64{1800, 200}, fillers: []int{0}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			space := func(free int64) engine.Space {
				return engine.Space{Used: 100<<30 - free<<20, Free: free << 20, Total: 100 << 30}
			}
			e := episode{start: space(2000)}
			for _, r := range rounds {
				for i := range r.growth {
					r.growth[i] <<= 20
				}
				fillers, _ := e.review(space(r.free), space(r.free), r.growth, !r.incomplete)
				require.Equal(t, r.fillers, fillers)
			}
		})
	}
}
