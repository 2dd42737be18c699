package apps_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func TestOpenApp_KeepsDecisionsAcrossUnrelatedChanges(t *testing.T) {
	t.Parallel()
	var reads atomic.Int64 // each decision reads the idle timeout of sessions
	s := managertest.New(t, service.Config{Now: func() *service.Settings {
		reads.Add(1)
		return &service.Settings{}
	}})
	s.Fill()
	app, other := s.Running("App"), s.Container("Other")
	open := func(user string) error {
		_, err := s.Service.Apps.OpenApp(s.Sessions[user], "", app, "192.0.2.1")
		return err
	}
	require.NoError(t, open("guest"))
	s.Edit(other, func(c *spec.Spec) { c.Description = "new" })
	s.Report(other, state.Running)
	s.WriteLog(app, "line")
	s.Do(&state.SessionsClosed{User: s.Users["outsider"]})
	before := reads.Load()
	require.NoError(t, open("guest"))
	require.Equal(t, before, reads.Load())

	for user, revocation := range map[string]state.Command{
		"guest":       &state.RoleRemoved{Project: s.Project, User: s.Users["guest"]},
		"contributor": &state.UserChanged{ID: s.Users["contributor"], Active: new(false)},
		"owner":       &state.SessionsClosed{User: s.Users["owner"]},
	} {
		require.NoError(t, open(user))
		s.Do(revocation)
		require.Error(t, open(user), user)
	}
	require.Greater(t, reads.Load(), before)
}
