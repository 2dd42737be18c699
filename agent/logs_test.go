package agent

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestALogThatNobodyWants_IsNotOfferedAgain has a container's log refused for now, and later for good.
func TestALogThatNobodyWants_IsNotOfferedAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	b := w.newFakeManager("a")
	b.lines.refusal = &wire.Refusal{Reason: "not now"}
	a := w.start(w.config("", b.addr))
	leader := b.session().lead(1)
	leader.inventory()
	id := randomHex(6)
	leader.order(id, 1, 1, "start", "wait")
	leader.done(id, 1)
	asked := func() int {
		b.lines.mu.Lock()
		defer b.lines.mu.Unlock()
		return b.lines.asked
	}
	eventually(t, "a second try", func() bool { return asked() == 2 })
	b.lines.mu.Lock()
	b.lines.refusal = &wire.Refusal{Reason: "gone", Final: true}
	b.lines.mu.Unlock()
	eventually(t, "the end of the follower", func() bool {
		a.followers.mu.Lock()
		defer a.followers.mu.Unlock()
		return len(a.followers.active) == 0
	})
	began := time.Now()
	leader.order(id, 2, 1, "move")
	leader.done(id, 2)
	require.Less(t, time.Since(began), drainTimeout, "nobody waits for the log to be sent")
}
