package dispatch_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestStart_FailsIfPlaceholdersExpandTooFar(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.ordered("c1", func(s *spec.Spec) {
			s.Path = strings.Repeat("p", spec.MaxPath)
			s.Command = strings.Repeat("__KIOSC_URL_PREFIX__", 1600)
			s.Environment = []byte(`{"A": "` + strings.Repeat("__KIOSC_URL_PREFIX__", 6500) + `"}`)
		}, nil)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		require.Contains(t, strings.Join(f.log("c1"), "\n"), "exceed 2 MiB")
	})
}
