package visits_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/control/visits"
)

func refused(container, user string) visits.Failure {
	return visits.Failure{Container: container, User: user, Reason: state.AppRefused}
}

func TestFailures_AnotherTryIsReportedSoon(t *testing.T) {
	with(t, func(n *node, b *visits.Tracker, _ func()) {
		b.Failed(refused("c1", "ana"))
		pass(30 * time.Second)
		b.Failed(refused("c1", "ana")) // within a minute: no news
		again := time.Now().UTC()
		pass(30 * time.Second)
		require.Len(t, n.told(), 1)
		pass(5 * time.Minute)
		require.Len(t, n.told(), 2, "but not lost")
		require.Equal(t, again, n.told()[1][0].Last)

		b.Failed(visits.Failure{
			Container: "c1",
			User:      "ana",
			Reason:    state.AppNoAnswer,
			Cause:     errors.New(strings.Repeat("ä", 300)),
		})
		b.Failed(refused("c1", "ana"))
		b.Failed(refused("c1", "ben"))
		now := time.Now().UTC()
		pass(6 * time.Second)
		require.ElementsMatch(t, []state.FailedAccess{
			{
				Container: "c1",
				User:      "ana",
				Reason:    state.AppNoAnswer,
				Cause:     strings.Repeat("ä", 248) + " …",
				First:     now,
				Last:      now,
			},
			{Container: "c1", User: "ana", Reason: state.AppRefused, First: now, Last: now},
			{Container: "c1", User: "ben", Reason: state.AppRefused, First: now, Last: now},
		}, n.told()[2])
		pass(2 * time.Minute)
		b.Failed(refused("c1", "ana"))
		pass(6 * time.Second)
		require.Len(t, n.told(), 4)
	})
}

func TestFailures_AStartMayTakeItsTime(t *testing.T) {
	with(t, func(n *node, b *visits.Tracker, _ func()) {
		wait := func(d time.Duration) {
			for range d / time.Second {
				f := refused("c1", "ana")
				f.Waiting = true
				b.Failed(f)
				pass(time.Second)
			}
		}
		wait(90 * time.Second)
		pass(61 * time.Second) // it has started
		wait(90 * time.Second)
		require.Empty(t, n.told(), "a start that takes its time is no failure")
		late := time.Now().UTC().Add(30 * time.Second)
		wait(40 * time.Second)
		require.Len(t, n.told(), 1)
		require.Equal(t, late, n.told()[0][0].First)
	})
}

func TestFailures_HaveABound(t *testing.T) {
	with(t, func(n *node, b *visits.Tracker, _ func()) {
		fail := func(waiting bool) {
			for i := range 6_000 {
				f := refused(fmt.Sprint("c", i), "ana")
				f.Waiting = waiting
				b.Failed(f)
			}
		}
		fail(false)
		pass(6 * time.Second)
		require.Len(t, n.told(), 5, "what is remembered has a bound, and so has a command")
		for _, c := range n.told() {
			require.Len(t, c, state.MaxAccesses)
		}
		pass(time.Hour)
		fail(true)
		pass(2 * time.Minute)
		b.Failed(refused("new", "ana"))
		pass(6 * time.Second)
		require.Len(t, n.told(), 6, "room was made again, also by those that only waited")
	})
}
