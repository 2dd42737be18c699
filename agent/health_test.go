package agent

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHealth(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	cfg := w.config("", a.addr)
	_, err := Health(t.Context(), cfg.Dir)
	require.ErrorContains(t, err, "no agent is running")
	w.start(cfg)
	says := func(want string) {
		t.Helper()
		eventually(t, "the agent's word", func() bool {
			unready, err := Health(t.Context(), cfg.Dir)
			return err == nil && unready == want
		})
	}
	says("")
	a.stop()
	says("This agent is not connected to any manager.")
}
