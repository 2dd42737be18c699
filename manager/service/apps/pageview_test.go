package apps_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
)

func TestPage_FollowsModeAndRole(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Fill()
	single, pool := s.Container("Single"), s.Container("Notebook")
	instance := s.OwnInstance(pool, "guest")
	page := func(user, id string) apps.PageView {
		a, err := s.Service.People.BySession(s.Sessions[user])
		require.NoError(t, err)
		view, err := s.Service.Apps.Container(a, id)
		require.NoError(t, err)
		return view.Page()
	}

	want := apps.PageView{
		ShowsDocker: true, ShowsHistory: true, ShowsInternals: true, StatisticsTab: true,
		LogsTab: true, InstancesTab: true, VolumesTab: true, RevisionsTab: true, VersionsTab: true,
		CanShare: true, CanCopy: true, CanMakeTemplate: true, CanMove: true, CanEdit: true,
	}
	require.Equal(t, want, page("owner", single))
	want.ShowsDocker, want.LinksOwnInstance = false, true
	require.Equal(t, want, page("owner", pool))
	require.Equal(t, apps.PageView{Parent: pool, ShowsDocker: true, ShowsInternals: true, LogsTab: true},
		page("owner", instance))
	require.Equal(t, apps.PageView{VersionsTab: true, CanShare: true, LinksOwnInstance: true}, page("guest", pool))
}
