package agent

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestTheLeaderHearsOfVisitors has an app that nobody has visited, then somebody who is answered.
func TestTheLeaderHearsOfVisitors(t *testing.T) {
	bothWays(t, theLeaderHearsOfVisitors)
}

func theLeaderHearsOfVisitors(w *world) {
	t := w.T
	a := w.newFakeManager("a")
	w.run(New(w.config("", a.addr)))
	talk := a.session()
	leader := talk.lead(5)
	leader.has()
	leader.lease(1, time.Minute)
	dockerID := leader.started(wire.Spec{Command: []string{"serve", "8080"}})
	stream := talk.figures(0)
	idle := func() time.Duration {
		stream.SetReadDeadline(time.Now().Add(patience))
		msg, err := wire.ReadAs[*wire.UsageReport](stream)
		require.NoError(t, err)
		for _, one := range msg.Containers {
			if one.DockerID == dockerID {
				return one.Idle
			}
		}
		return 0 // Docker has no figures of it yet
	}
	eventually(t, "nobody has visited the app", func() bool { return idle() == -1 })
	eventually(t, "the app answers", func() bool {
		visit, answer := talk.visit(dockerID)
		return answer.Error == "" && echo(t, visit) == nil
	})
	eventually(t, "somebody has", func() bool { return idle() > 0 })
}
