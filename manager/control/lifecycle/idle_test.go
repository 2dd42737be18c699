package lifecycle_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/lifecycle"
)

func TestStopInactive_SparesResumedApps(t *testing.T) {
	f := newFixture(t)
	f.node.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	report := func(id string, s state.Suspension) {
		f.node.Do(&state.ContainerReported{Container: id, Node: "n1", State: state.Running,
			DockerID: f.read(id).Instance.DockerID, Time: ago(0), Suspension: s})
	}
	pending := map[string]bool{"suspended": true, "reported": false, "unreported": false}
	for id := range pending {
		f.container(id, state.Start, state.Running, 8*day, func(s *spec.Spec) { s.SuspendAfter = 60 })
		report(id, state.Suspension{IdleSince: ago(time.Hour)})
	}
	_, err := lifecycle.New(lifecycle.Config{
		Node:          f.node,
		Usage:         f,
		MaxInactivity: func() int { return 7 },
		StopSuspended: func(_ context.Context, u *state.Unit, stop func() (bool, error)) (bool, error) {
			switch u.ID {
			case "unreported":
				return false, nil
			case "reported":
				report(u.ID, state.Suspension{})
			}
			return stop()
		},
	}).StopInactive(t.Context())
	require.NoError(t, err)
	for id, want := range pending {
		require.Equal(t, want, f.read(id).Instance.Status.Pending(), id)
	}
}
