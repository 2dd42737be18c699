package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest/memory"
)

func TestEntrypoint_ReachesTheAgent(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		got := f.ordered("c1", func(s *spec.Spec) {
			s.Entrypoint, s.Command, s.Init = "'/my app' --root __KIOSC_ROOT_PATH__", "serve", true
		}, nil)
		require.Equal(t, []string{"/my app", "--root", "/containers/proxy/c1"}, got.Entrypoint)
		require.Equal(t, []string{"serve"}, got.Command)
		require.True(t, got.Init)
	})
}

func TestEntrypoint_WaitsForAnAgentThatSupportsIt(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.Host("d1")
		host.IgnoresEntrypoint = true
		session := host.Connect(f.m1.Manager)
		f.container("plain", nil)
		f.container("entrypoint", func(s *spec.Spec) { s.Entrypoint = "sh" })
		f.container("init", func(s *spec.Spec) { s.Init = true })
		memory.Pass(time.Second)
		plain := f.read("plain")
		require.Equal(t, state.Running, plain.Status.State)
		for _, id := range []string{"entrypoint", "init"} {
			text, _ := f.m1.Progress(id)
			require.Contains(t, text.String(), "d1 needs a newer agent for the entrypoint and init settings.")
		}

		session.Close()
		memory.Pass(time.Second)
		host.IgnoresEntrypoint = false
		host.Connect(f.m1.Manager)
		memory.Pass(3 * time.Second)
		f.requireOn(host, "entrypoint")
		f.requireOn(host, "init")
		require.Equal(t, plain.Status.Generation, f.read("plain").Status.Generation, "the upgrade restarts nothing")
	})
}
