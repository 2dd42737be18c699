package agent

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestRestart_KeepsTheAppWhereItsImageIsMissing has an image that can't be pulled: the app goes on, and the next
// restart replaces it.
func TestRestart_KeepsTheAppWhereItsImageIsMissing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	w.start(w.config("", a.addr))
	leader := a.session().lead(1)
	leader.inventory()
	id, generation := randomHex(6), uint64(0)
	send := func(action, image string) *wire.Report {
		generation++
		leader.send(&wire.Order{
			Term:       1,
			Container:  id,
			Generation: generation,
			Placement:  1,
			Action:     action,
			Spec: wire.Spec{
				Project:    "p-" + id,
				Image:      image,
				Command:    []string{"wait"},
				Port:       8080,
				PullPolicy: "missing",
				Timeout:    time.Minute,
			},
		})
		return leader.done(id, generation)
	}
	first := send("start", appImage)
	require.Equal(t, "running", first.State)

	failed := send("restart", "127.0.0.1:1/gone:1")
	require.True(t, failed.Kept)
	require.False(t, failed.HostFault)
	require.Equal(t, "running", failed.State)
	require.Equal(t, first.Observed.DockerID, failed.Observed.DockerID)
	var lines []string
	for _, line := range failed.Lines {
		lines = append(lines, line.Text)
	}
	require.Contains(t, lines, "Action failed: restart")
	require.Contains(t, lines, "The app keeps running unchanged.")
	leader.send(&wire.InventoryRequest{})
	leader.has(first.Observed.DockerID)

	next := send("restart", appImage)
	require.Equal(t, "running", next.State)
	require.False(t, next.Kept)
	require.NotEqual(t, first.Observed.DockerID, next.Observed.DockerID)
	leader.send(&wire.InventoryRequest{})
	leader.has(next.Observed.DockerID)
}
