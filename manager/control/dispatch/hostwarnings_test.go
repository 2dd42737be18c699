package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

func TestHostWarnings_TopicsAndClock(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		right, late, old := f.Host("d1"), f.Host("d2"), f.Host("d3")
		texts := []msg.Text{"The rules are gone."}
		right.Ack = func(ack *wire.LeaseAck) {
			ack.Time, ack.Warnings, ack.WarningTopics = time.Now(), texts, []string{wire.TopicFirewall}
		}
		late.Ack = func(ack *wire.LeaseAck) { ack.Time = time.Now().Add(-3 * time.Minute) }
		old.Ack = func(ack *wire.LeaseAck) { ack.Warnings = texts }
		f.connect(right)
		f.connect(late)
		f.connect(old)
		warnings := f.m1.Dispatcher.HostWarnings()
		require.Equal(t, []string{wire.TopicFirewall}, warnings["d1"].Topics)
		require.Equal(t, []string{wire.TopicClock}, warnings["d2"].Topics)
		require.Equal(t, wire.Warnings{Texts: texts, Topics: []string{wire.TopicHealth}}, warnings["d3"])
		hosts := f.m1.Dispatcher.Hosts()
		require.True(t, hosts["d1"].Diagnosed)
		require.False(t, hosts["d3"].Diagnosed)
	})
}
