package apps_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// deploy gives a container new code, and a new value of its secret B.
func (s rollbackSite) deploy(id, code string) state.Container {
	s.T.Helper()
	c, _ := s.Read(id)
	c.Spec().Bundle, c.Spec().BundlePath, c.Spec().Replicas = s.UploadCode(s.Project, "app.py", code), "/srv/app", 1
	c.Spec().Environment = []byte(`{"B":"` + code + `"}`)
	deployed, _, err := s.Service.Apps.UpdateContainer(s.T.Context(), auth.Operator(), id,
		apps.ContainerInput{Spec: *c.Spec(), Deploy: true}, c.Container.ModifiedAt)
	require.NoError(s.T, err)
	return deployed
}

func TestRollback_SkipsFailedDeployments(t *testing.T) {
	s := newRollbackSite(t)
	id := s.Container("App")
	first := s.deploy(id, "first")
	s.FinishActions()
	s.deploy(id, "second")
	s.FinishActions()
	for range 2 {
		s.deploy(id, "broken")
		s.FailDeployment(id, "syntax error")
	}
	p, c := s.rollback(id, apps.RollbackInput{})
	require.Equal(t, first.Revision, p.Target.Number)
	require.Equal(t, first.Spec.Bundle, c.Spec().Bundle)
	require.True(t, c.Container.Deployment.Trying(), "the current code serves until the former one responds")
}

func TestRollback_DuringATrialKeepsThePreviousSecrets(t *testing.T) {
	s := newRollbackSite(t)
	id := s.Container("App")
	good := s.deploy(id, "good")
	s.FinishActions()
	s.deploy(id, "untried")
	s.deploy(id, "also untried")
	_, err := s.Service.Apps.Act(t.Context(), auth.Operator(), id, state.Restart)
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	s.rollback(id, apps.RollbackInput{})
	s.FinishActions()
	view, err := s.Service.Apps.Container(auth.Operator(), id)
	require.NoError(t, err)
	require.Equal(t, state.OutcomeSucceeded, view.Deployment.Outcome)
	require.Equal(t, view.Revision, view.Deployment.Serving)
	require.Equal(t, good.Spec.Bundle, view.Spec().Bundle)
	require.Equal(t, good.Secrets, view.Container.Secrets)
}
