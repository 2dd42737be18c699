package tasks

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/managertest"
)

// never is a schedule without a next time.
type never struct{}

func (never) Next(time.Time) time.Time { return time.Time{} }

// TestAScheduleWithoutANextTime_IsOff: cron gives up after five years, so that a leap day can be too far away.
func TestAScheduleWithoutANextTime_IsOff(t *testing.T) {
	t.Parallel()
	node := managertest.NewNode(t)
	r := New(Config{Node: node.Node, Operations: node.Operations, Self: "m1", Logger: slog.New(slog.DiscardHandler)})
	w := &worker{Task: Task{Name: "leap"}, runner: r, when: never{}}
	r.tasks = append(r.tasks, w)
	_, due := w.wait(time.Now())
	require.False(t, due)
	list, err := r.Tasks(t.Context())
	require.NoError(t, err)
	require.Nil(t, list[0].Next)
}
