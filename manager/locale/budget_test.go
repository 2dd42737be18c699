package locale_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/locale"
)

func TestText_DoesBoundedWorkOnLongValues(t *testing.T) {
	value := strings.Repeat("b: ", 5) + strings.Repeat("q7, ", 2000)
	english, got := `"x" can't be used: `+value+".", ""
	allocations := testing.AllocsPerRun(1, func() { got = locale.German.Text(english) })
	require.Less(t, allocations, 10_000.0)
	require.Contains(t, got, value)
	require.NotContains(t, got, "can't be used")
}

func TestChoose_ReadsTheStartOfALongHeader(t *testing.T) {
	require.Equal(t, locale.German, locale.Choose("", "de,en"+strings.Repeat("_", 60_000)))
}
