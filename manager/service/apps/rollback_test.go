package apps_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

type rollbackSite struct{ *managertest.Site }

func newRollbackSite(t *testing.T) rollbackSite {
	s := managertest.New(t, service.Config{})
	s.Fill()
	return rollbackSite{s}
}

// rollback also checks that the preview has predicted the restart.
func (s rollbackSite) rollback(id string, in apps.RollbackInput) (apps.RollbackPlan, state.Workload) {
	s.T.Helper()
	preview, err := s.Service.Apps.PlanRollback(auth.Operator(), id, in.Revision)
	require.NoError(s.T, err)
	p, err := s.Service.Apps.Rollback(s.T.Context(), auth.Operator(), id, in)
	require.NoError(s.T, err)
	require.Equal(s.T, p.Restarts, preview.Restarts)
	c, _ := s.Read(id)
	return p, c
}

func (s rollbackSite) requireRefused(id string, in apps.RollbackInput, code fault.Code, text string) {
	s.T.Helper()
	before, _ := s.Read(id)
	_, err := s.Service.Apps.Rollback(s.T.Context(), auth.Operator(), id, in)
	var refused *fault.Error
	require.ErrorAs(s.T, err, &refused)
	require.Equal(s.T, code, refused.Code)
	require.Contains(s.T, fmt.Sprint(refused.Sentence()), text)
	after, _ := s.Read(id)
	require.Equal(s.T, before, after)
}

func TestRollback_DefaultsToThePreviousRevision(t *testing.T) {
	s := newRollbackSite(t)
	id := s.WithUpdatedImage("App")
	s.Edit(id, func(s *spec.Spec) { s.Description = "Changed" })
	p, c := s.rollback(id, apps.RollbackInput{})
	require.EqualValues(t, 2, p.Target.Number)
	require.False(t, p.Restarts)
	require.Empty(t, c.Spec().Description)

	p, c = s.rollback(id, apps.RollbackInput{Revision: 1, Current: 4})
	require.True(t, p.Restarts)
	require.Equal(t, []apps.Difference{{Field: "image_digest", Label: "Image digest", Before: managertest.NewDigest,
		After: managertest.OldDigest}}, p.Differences)
	require.Equal(t, managertest.OldDigest, c.Status().Pinned.Digest)
	events, err := s.Service.Timeline.List(auth.Operator(), s.Project, timeline.Filter{Object: id, Limit: 1})
	require.NoError(t, err)
	require.Equal(t, "rollback_container", events[0].Name)
	require.Contains(t, events[0].Description, "to revision 1")
}

func TestRollback_Secrets(t *testing.T) {
	s := newRollbackSite(t)
	id := s.Container("App")
	setSecret := func(key, value string) {
		s.Edit(id, func(s *spec.Spec) {
			s.Environment, s.SecretKeys = fmt.Appendf(nil, `{"A":1,%q:%q}`, key, value), []string{key}
		})
	}
	requireSecret := func(c state.Workload, want string) {
		value, err := make(pki.Key, 32).Open(c.Container.Secrets["B"], state.SecretContext(id, "B"))
		require.NoError(t, err)
		require.Equal(t, `"`+want+`"`, string(value))
		require.NotContains(t, string(c.Spec().Environment), want)
		require.Len(t, c.Container.Secrets, 1)
	}
	setSecret("B", "rotated")
	p, c := s.rollback(id, apps.RollbackInput{})
	require.Empty(t, p.Differences)
	requireSecret(c, "rotated")

	setSecret("C", "other")
	s.requireRefused(id, apps.RollbackInput{}, fault.Invalid, "Enter a value for: B.")
	s.requireRefused(id, apps.RollbackInput{Secrets: map[string]string{"B": spec.Masked}}, fault.Invalid, "Enter a value")
	s.requireRefused(id, apps.RollbackInput{Secrets: map[string]string{"A": "2", "B": "x"}}, fault.Invalid,
		"no secret variable A")
	p, c = s.rollback(id, apps.RollbackInput{Secrets: map[string]string{"B": "supplied"}})
	require.Equal(t, []string{"C"}, p.DroppedSecrets)
	requireSecret(c, "supplied")
}

func TestRollback_RefusesInvalidRevisions(t *testing.T) {
	s := newRollbackSite(t)
	id := s.Container("App")
	s.requireRefused(id, apps.RollbackInput{}, fault.Conflict, "no earlier revision")
	s.requireRefused(id, apps.RollbackInput{Revision: 1}, fault.Conflict, "is the current revision")
	s.requireRefused(id, apps.RollbackInput{Revision: 2}, fault.NotFound, "does not exist")
	for range state.MaxRevisions {
		s.Edit(id, func(s *spec.Spec) { s.Port++ })
	}
	s.requireRefused(id, apps.RollbackInput{Revision: 1}, fault.NotFound, "no longer available")
	s.requireRefused(id, apps.RollbackInput{Current: 7}, fault.Conflict, "is now at revision 51")
}

func TestRollback_FollowsTheRulesOfAnUpdate(t *testing.T) {
	s := newRollbackSite(t)
	id := s.Container("App")
	s.Edit(id, func(s *spec.Spec) { s.Title = "Renamed" })
	s.Container("App")
	s.requireRefused(id, apps.RollbackInput{}, fault.Conflict, `now has the title "App"`)

	s.Edit(id, func(s *spec.Spec) { s.Repository = "localhost/app" })
	s.Do(&state.ImageAllowListSet{Patterns: []string{"localhost/*"}})
	s.requireRefused(id, apps.RollbackInput{}, fault.Invalid, "nginx")

	own := s.OwnInstance(id, "guest")
	s.requireRefused(id, apps.RollbackInput{}, fault.Conflict, "Stop the app, then roll back.")
	s.requireRefused(own, apps.RollbackInput{}, fault.NotFound, "The app does not exist")
}

func TestRollback_AppliesConcurrentRequestsOnce(t *testing.T) {
	s := newRollbackSite(t)
	for i, in := range []apps.RollbackInput{{Revision: 1}, {Current: 2}} {
		id := s.WithUpdatedImage(fmt.Sprint("App ", i))
		codes := make([]fault.Code, 3)
		var wg sync.WaitGroup
		for i := range codes {
			wg.Go(func() {
				_, err := s.Service.Apps.Rollback(t.Context(), auth.Operator(), id, in)
				codes[i] = fault.CodeOf(err)
			})
		}
		wg.Wait()
		require.ElementsMatch(t, []fault.Code{"", fault.Conflict, fault.Conflict}, codes)
		s.requireRefused(id, apps.RollbackInput{Revision: 1}, fault.Conflict, "already been rolled back")
	}
}

func TestRollback_CanBeRepeatedAfterAFailedRestart(t *testing.T) {
	s := newRollbackSite(t)
	id := s.WithUpdatedImage("App")
	s.Edit(id, func(s *spec.Spec) { s.Port++ })
	s.ReportImage(id, managertest.NewDigest)
	s.rollback(id, apps.RollbackInput{Revision: 2})
	s.ReportKept(id, "no space left on device")
	p, c := s.rollback(id, apps.RollbackInput{Revision: 2})
	require.True(t, p.Restarts)
	require.Empty(t, c.Status().Reason)
}

func TestRollback_NeedsItsFeatureLevel(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Do(&state.FeatureLevelReached{Level: state.ReleaseA3110a68 - 1})
	s.Project = "mice"
	s.Do(&state.ProjectCreated{Owner: s.User("owner", false).ID,
		Project: state.Project{ID: s.Project, Title: "Mice", Type: state.TypeProject}})
	id := s.Container("App")
	s.Edit(id, func(s *spec.Spec) { s.Port++ })
	_, err := s.Service.Apps.Rollback(t.Context(), auth.Operator(), id, apps.RollbackInput{})
	require.ErrorIs(t, err, consensus.ErrTooEarly)
}
