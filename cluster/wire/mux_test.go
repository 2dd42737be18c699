package wire

import (
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const yamuxLibrary = "github.com/hashicorp/yamux"

func TestMultiplexer_FollowsBuildTag(t *testing.T) {
	info, ok := debug.ReadBuildInfo()
	require.True(t, ok)
	var tags string
	if i := slices.IndexFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "-tags" }); i >= 0 {
		tags = info.Settings[i].Value
	}
	tagged := slices.Contains(strings.Split(tags, ","), "yamux")

	newLink(t).pair(t)
	var stacks strings.Builder
	require.NoError(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
	require.Equal(t, tagged, strings.Contains(stacks.String(), yamuxLibrary+".(*Session)"), "the library runs")
	require.Equal(t, !tagged, strings.Contains(stacks.String(), "kiosc/cluster/mux.(*Session)"), "cluster/mux runs")
}
