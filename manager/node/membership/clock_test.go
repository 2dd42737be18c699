package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAManagerKnowsWhetherItsClockIsWrong(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		what         string
		others       []time.Duration
		right, wrong bool
	}{
		{"alone", nil, true, false},
		{"in step", []time.Duration{time.Second, -time.Second}, true, false},
		{"another one is wrong", []time.Duration{10 * day, time.Second}, true, false},
		{"this one is ahead", []time.Duration{-10 * day, -10*day + time.Second}, false, true},
		{"this one is behind", []time.Duration{day, day, 0, day}, false, true},
		{"one of two is", []time.Duration{day}, false, false},
		{"each has its own time", []time.Duration{day, -day}, false, false},
		{"two and two", []time.Duration{day, day, 0}, false, false},
	} {
		got := compare(c.others)
		require.Equal(t, c.right, got.right(), c.what)
		require.Equal(t, c.wrong, got.wrong(), c.what)
	}
	require.Equal(t, 10*day, compare([]time.Duration{-10 * day, -10 * day}).ahead)
}
