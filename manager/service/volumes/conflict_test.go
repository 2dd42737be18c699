package volumes_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/volumes"
)

func TestUseCopy_OfAPersonalVolume(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	s.hosts.Put(s.otherHost, s.VolumeOn(s.otherHost, s.personal.Name), archive("other"))
	s.snapshot("guest", s.personal)
	for _, user := range []string{"owner", "root"} {
		require.Equal(t, fault.Forbidden, fault.CodeOf(s.UseCopy(ctx, s.as(user), s.personal, "docker-2")), user)
	}
	require.NoError(t, s.UseCopy(ctx, s.as("guest"), s.personal, "docker-2"))
	events, err := s.Site.Service.Timeline.List(s.as("owner"), s.Project, timeline.Filter{Limit: 1})
	require.NoError(t, err)
	require.Equal(t, []any{"volume_use_copy", "guest", true}, []any{events[0].Name, events[0].User, events[0].Classified})
	s.requireExport("guest", s.personal, volumes.Source{}, "other")
	s.requireExport("guest", s.personal, volumes.Source{Conflict: "docker-1"}, "private")
	v, err := s.Get(s.as("guest"), s.personal)
	require.NoError(t, err)
	require.Nil(t, v.RecoveryPoint)

	// An administrator can end the wait for a decision, but still cannot read the files.
	s.Do(&state.VolumeRecordsRestored{})
	s.Do(&state.SnapshotAdoptionEnded{At: time.Now()})
	third := s.AddHost("docker-3")
	s.VolumeOn(third, s.personal.Name)
	for _, host := range []string{managertest.Host, s.otherHost} {
		s.Do(&state.VolumesReported{Node: host, Complete: true, At: time.Now()})
	}
	_, err = s.Snapshot(ctx, s.as("guest"), s.personal, false)
	require.ErrorContains(t, err, "cannot tell which copy")
	_, err = s.export(s.as("root"), s.personal, volumes.Source{Conflict: third})
	require.Equal(t, fault.Forbidden, fault.CodeOf(err))
	require.NoError(t, s.UseCopy(ctx, s.as("root"), s.personal, "docker-2"))
	s.snapshot("guest", s.personal)
}
