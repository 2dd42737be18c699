package operations_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/operations"
)

type site struct {
	*managertest.Site
	chores *managertest.Chores
	ops    *operations.Service
}

func newSite(t *testing.T) *site { return newSiteAt(t, state.KnownLevel) }

func newSiteAt(t *testing.T, level state.FeatureLevel) *site {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Level = level
	s.Fill()
	return &site{s, s.Chores(), s.Service.Operations}
}

func (s *site) as(name string) auth.Actor {
	a, err := s.Service.People.BySession(s.Sessions[name])
	require.NoError(s.T, err)
	return a
}

func (s *site) start(user string, subject state.OperationSubject) string {
	return s.chores.Start(s.as(user).User, subject)
}

func (s *site) get(user, id string) operations.Operation {
	s.T.Helper()
	o, err := s.ops.Get(s.T.Context(), s.as(user), id)
	require.NoError(s.T, err)
	return o
}

func (s *site) ids(a auth.Actor, f operations.Filter) (ids []string) {
	s.T.Helper()
	list, err := s.ops.List(s.T.Context(), a, f)
	require.NoError(s.T, err)
	for _, o := range list {
		ids = append(ids, o.ID)
	}
	return ids
}

// sees checks that List, Get, Wait and Cancel agree.
func (s *site) sees(a auth.Actor, id string) bool {
	s.T.Helper()
	_, err := s.ops.Get(s.T.Context(), a, id)
	all := s.ids(a, operations.Filter{All: true})
	if err == nil {
		require.Contains(s.T, all, id)
		return true
	}
	require.ErrorIs(s.T, err, state.ErrNoOperation)
	require.NotContains(s.T, all, id)
	_, err = s.ops.Wait(s.T.Context(), a, id, time.Minute)
	require.ErrorIs(s.T, err, state.ErrNoOperation)
	require.ErrorIs(s.T, s.cancel(a, id), state.ErrNoOperation)
	return false
}

func (s *site) viewers(id string) (names []string) {
	s.T.Helper()
	for _, name := range []string{"root", "owner", "contributor", "guest", "outsider"} {
		if s.sees(s.as(name), id) {
			names = append(names, name)
		}
	}
	return names
}

func (s *site) cancel(a auth.Actor, id string) error {
	_, err := s.ops.Cancel(s.T.Context(), a, id)
	return err
}

func (s *site) await(id string) client.OperationState {
	s.T.Helper()
	o, err := s.ops.Wait(s.T.Context(), auth.Operator(), id, managertest.Patience)
	require.NoError(s.T, err)
	return o.State
}

func (s *site) project(owner string) string {
	p := state.Project{ID: uuid.NewString(), Title: "Rats", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Owner: s.Users[owner], Project: p})
	return p.ID
}

func limited(a auth.Actor, scope state.Scope, project string) auth.Actor {
	a.API, a.Scope, a.Project = true, scope, project
	return a
}

var members = []string{"root", "owner", "contributor", "guest"}

func TestOperations_AreVisibleWithTheirSubject(t *testing.T) {
	s := newSite(t)
	app, other := s.Container("App"), s.project("root")
	onSite := s.start("root", state.OperationSubject{Type: state.SubjectSite})
	onApp := s.start("owner", managertest.OnContainer(s.Project, app))
	shared := s.start("owner", managertest.OnVolume(s.Volume("data")))
	guests := s.start("guest", managertest.OnVolume(s.Volume("work-"+s.Users["guest"])))
	owners := s.start("owner", managertest.OnVolume(s.Volume("work-"+s.Users["owner"])))
	require.Equal(t, []string{"root"}, s.viewers(onSite))
	require.Equal(t, []string{"root"}, s.viewers(s.start("root", state.OperationSubject{Type: "future"})))
	require.Equal(t, members, s.viewers(onApp))
	require.Equal(t, members, s.viewers(shared))
	require.Equal(t, members, s.viewers(guests))
	require.Equal(t, members[:3], s.viewers(owners))
	gone := state.VolumeRef{Project: s.Project, Name: "gone-" + s.Users["owner"]}
	require.Equal(t, members[:3], s.viewers(s.start("owner", managertest.OnVolume(gone))))
	require.Empty(t, s.viewers(uuid.NewString()))
	require.Equal(t, "work-{user}", s.get("guest", guests).Subject.Name)

	root := s.as("root")
	require.True(t, s.sees(limited(root, state.ScopeRead, s.Project), onApp))
	require.False(t, s.sees(limited(root, state.ScopeRead, ""), onSite))
	require.Empty(t, s.ids(limited(root, state.ScopeAll, other), operations.Filter{All: true}))

	visitor := s.as("guest")
	visitor.App = app
	_, err := s.ops.Get(t.Context(), visitor, onApp)
	require.ErrorIs(t, err, state.ErrNoOperation)
	_, err = s.ops.List(t.Context(), visitor, operations.Filter{})
	require.ErrorIs(t, err, state.ErrNoOperation)

	restricted := state.ProjectAccess{Restricted: true, AllowList: []string{"10.0.0.1"}}
	s.Do(&state.ProjectChanged{ID: s.Project, Access: &restricted})
	require.Equal(t, members[:2], s.viewers(onApp))
	require.True(t, s.sees(s.as("guest").From("10.0.0.1"), shared))
	s.Do(&state.ProjectChanged{ID: s.Project, Access: &state.ProjectAccess{Blocked: true}})
	require.Equal(t, members[:1], s.viewers(onApp))
	require.Equal(t, members[:1], s.viewers(shared))
	require.ErrorIs(t, s.cancel(s.as("guest"), guests), auth.ErrBlocked)
}

func TestList_Filters(t *testing.T) {
	s := newSite(t)
	app, root := s.Container("App"), s.as("root")
	onSite := s.start("root", state.OperationSubject{Type: state.SubjectSite})
	onApp := s.start("owner", managertest.OnContainer(s.Project, app))
	onVolume := s.start("owner", managertest.OnVolume(s.Volume("data")))
	done := s.start("owner", managertest.OnContainer(s.Project, app))
	s.chores.Finish(done, "")
	index := s.Applied()
	for f, want := range map[operations.Filter][]string{
		{}:                                   {onVolume, onApp, onSite},
		{All: true, Kind: "chore"}:           {done, onVolume, onApp, onSite},
		{Kind: operations.KindTransfer}:      nil,
		{Project: s.Project}:                 {onVolume, onApp},
		{Container: app, Passive: true}:      {onApp},
		{Project: s.Project, Volume: "data"}: {onVolume},
	} {
		require.Equal(t, want, s.ids(root, f), "%+v", f)
	}
	require.Equal(t, index, s.Applied())
	_, err := s.ops.List(t.Context(), root, operations.Filter{Kind: "nap"})
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	_, err = s.ops.List(t.Context(), s.as("outsider"), operations.Filter{Project: s.Project})
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
}

func TestGuests_SeeNeitherNamesNorReasons(t *testing.T) {
	s := newSite(t)
	id := s.start("owner", managertest.OnContainer(s.Project, s.Container("App")))
	require.EqualValues(t, "Sweeping", s.get("contributor", id).Progress.Step)
	require.Equal(t, "owner", s.get("contributor", id).Requester)
	require.Zero(t, s.get("guest", id).Progress)
	require.Empty(t, s.get("guest", id).Requester)
	s.chores.Finish(id, "The broom broke.")
	require.Equal(t, "The broom broke.", s.get("contributor", id).Error.String())
	require.Equal(t, client.OperationFailed, s.get("guest", id).State)
	require.NotContains(t, s.get("guest", id).Error.String(), "broom")

	own := s.start("root", managertest.OnVolume(s.Volume("work-"+s.Users["guest"])))
	s.chores.Finish(own, "The broom broke.")
	require.Equal(t, "The broom broke.", s.get("guest", own).Error.String())
	require.Empty(t, s.get("guest", own).Requester)
}

func TestOperations_FollowAMovedContainerAndOutliveADeletedOne(t *testing.T) {
	s := newSite(t)
	moved, deleted, other := s.Container("Moved"), s.Container("Deleted"), s.project("outsider")
	first := s.start("owner", managertest.OnContainer(s.Project, moved))
	second := s.start("owner", managertest.OnContainer(s.Project, deleted))
	arrival := state.Event{ID: uuid.NewString()}
	s.Do(&state.ContainerMoved{Container: moved, From: s.Project, To: other, Arrival: arrival})
	require.Equal(t, []string{"root", "outsider"}, s.viewers(first))
	require.Equal(t, []string{first}, s.ids(s.as("root"), operations.Filter{Project: other}))
	require.Equal(t, []string{second}, s.ids(s.as("root"), operations.Filter{Project: s.Project}))
	require.Equal(t, "Moved", s.get("outsider", first).Subject.Name)

	_, err := s.Service.Apps.Act(t.Context(), s.as("owner"), deleted, state.Delete)
	require.NoError(t, err)
	s.FinishActions()
	require.Equal(t, members[:3], s.viewers(second))
	require.False(t, s.get("owner", second).SubjectExists)
	s.Do(&state.ProjectDeleted{ID: s.Project, At: time.Now().UTC()})
	require.Equal(t, members[:1], s.viewers(second))
	require.NoError(t, s.cancel(s.as("root"), second))
}

func TestCancel_NeedsThePermissionOrTheRequester(t *testing.T) {
	for name, level := range map[string]state.FeatureLevel{"recorded": state.KnownLevel, "in memory": 6} {
		t.Run(name, func(t *testing.T) {
			s := newSiteAt(t, level)
			app := managertest.OnContainer(s.Project, s.Container("App"))
			id := s.start("owner", app)
			require.False(t, new(s.get("guest", id)).CanCancel())
			require.Equal(t, fault.Forbidden, fault.CodeOf(s.cancel(s.as("guest"), id)))
			require.ErrorIs(t, s.cancel(limited(s.as("owner"), state.ScopeRead, ""), id), auth.ErrScope)
			require.ErrorIs(t, s.cancel(limited(s.as("root"), state.ScopeRead, ""), id), auth.ErrScope)
			o, err := s.ops.Wait(t.Context(), s.as("contributor"), id, time.Millisecond)
			require.NoError(t, err)
			require.True(t, o.CanCancel())
			require.NoError(t, s.cancel(s.as("contributor"), id))
			require.Equal(t, client.OperationCanceled, s.await(id))
			require.NoError(t, s.cancel(s.as("owner"), id), "a repetition")
			require.Equal(t, "contributor", s.get("owner", id).CanceledBy)
			require.Empty(t, s.get("guest", id).CanceledBy)

			personal := s.start("guest", managertest.OnVolume(s.Volume("work-"+s.Users["guest"])))
			require.Equal(t, fault.Forbidden, fault.CodeOf(s.cancel(s.as("owner"), personal)))
			require.NoError(t, s.cancel(limited(s.as("guest"), state.ScopeOperate, ""), personal))

			done := s.start("owner", app)
			s.chores.Finish(done, "")
			require.ErrorIs(t, s.cancel(s.as("owner"), done), state.ErrOperationFinished)
		})
	}
}

func TestTransfers_AppearAsOperations(t *testing.T) {
	s := newSite(t)
	v, to := s.Volume("data"), s.AddHost("docker-2")
	move, err := s.Service.Volumes.Move(t.Context(), s.as("root"), v, "")
	require.NoError(t, err)
	require.Equal(t, members, s.viewers(move.ID))
	s.Do(&state.VolumeTransferProgressed{ID: move.ID, Status: "Waiting for disk space.", Done: 1, Total: 4})
	o := s.get("guest", move.ID)
	require.Equal(t, "transfer queued Move the volume data", o.Kind+" "+string(o.State)+" "+o.Title.String())
	require.EqualValues(t, 4, o.Progress.TotalBytes)
	require.Empty(t, o.Requester)
	require.ErrorIs(t, s.cancel(s.as("owner"), move.ID), auth.ErrNotAdmin)
	require.NoError(t, s.cancel(s.as("root"), move.ID))
	require.Equal(t, client.OperationCanceled, s.await(move.ID))

	next, err := s.Service.Volumes.Move(t.Context(), s.as("root"), v, "")
	require.NoError(t, err)
	require.NoError(t, s.cancel(s.as("root"), move.ID))
	require.Equal(t, []string{next.ID}, s.ids(s.as("guest"), operations.Filter{}), "the next transfer is unaffected")
	s.CompleteTransfer(v, to)
	require.Equal(t, client.OperationSucceeded, s.await(next.ID))
	require.Empty(t, s.ids(s.as("guest"), operations.Filter{}))

	personal, err := s.Service.Volumes.Move(t.Context(), s.as("root"), s.Volume("work-"+s.Users["owner"]), "")
	require.NoError(t, err)
	require.Equal(t, members[:3], s.viewers(personal.ID))
}

// deploy starts a deployment, and returns its operation.
func (s *site) deploy(app, tag string) string {
	s.T.Helper()
	c, _ := s.Read(app)
	c.Spec().Tag, c.Spec().Replicas = tag, 1
	_, _, err := s.Service.Apps.UpdateContainer(s.T.Context(), s.as("owner"), app,
		apps.ContainerInput{Spec: *c.Spec(), Deploy: true}, c.Container.ModifiedAt)
	require.NoError(s.T, err)
	ids := s.ids(s.as("owner"), operations.Filter{Kind: operations.KindDeployment})
	require.Len(s.T, ids, 1)
	return ids[0]
}

func TestDeployments_AppearAsOperations(t *testing.T) {
	s := newSite(t)
	app := s.Container("App")
	first := s.deploy(app, "1")
	require.Equal(t, members, s.viewers(first))
	require.ErrorContains(t, s.cancel(s.as("owner"), first), "roll back, or stop the app")
	s.FinishActions()
	require.Equal(t, client.OperationRunning, s.get("owner", first).State, "it can still be undone")
	s.Do(&state.PoolReconciled{Container: app, At: time.Now().UTC().Add(time.Minute)})
	require.Equal(t, client.OperationSucceeded, s.await(first))
	require.Equal(t, members, s.viewers(first))

	second := s.deploy(app, "2")
	require.NotEqual(t, first[:8], second[:8])
	_, err := s.ops.Get(t.Context(), s.as("owner"), first)
	require.ErrorContains(t, err, "newer deployment")
	require.False(t, s.sees(s.as("outsider"), first))
	s.FailDeployment(app, "syntax error")
	require.Equal(t, client.OperationFailed, s.await(second))
	require.Contains(t, s.get("contributor", second).Error.String(), "3")
	require.NotContains(t, s.get("guest", second).Error.String(), "3")
	require.Empty(t, s.get("guest", second).Requester)
}

func TestRotation_AppearsAsAnOperation(t *testing.T) {
	s := newSite(t)
	id, now := uuid.NewString(), time.Now().UTC()
	s.Do(&state.RotationStarted{Rotation: state.Rotation{ID: id, Of: state.RotateKey, OtherKey: 1, StartedAt: now}})
	require.Equal(t, members[:1], s.viewers(id))
	require.Equal(t, operations.KindRotation, s.get("root", id).Kind)
	require.Contains(t, s.get("root", id).Progress.Step.String(), "Step 1 of 3")
	require.ErrorContains(t, s.cancel(s.as("root"), id), "--leave-behind")
	require.Empty(t, s.ids(s.as("root"), operations.Filter{Project: s.Project}))
}
