package apps_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
)

// TestNobodyOpensTheInstanceOfAnother has a guest with an own instance, and people who may do more in the project.
func TestNobodyOpensTheInstanceOfAnother(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Fill()
	id := s.Container("Notebook")
	own := s.OwnInstance(id, "guest")

	open := func(user, id string) (apps.App, fault.Code) {
		app, err := s.Service.Apps.OpenApp(s.Sessions[user], "", id, "")
		return app, fault.CodeOf(err)
	}
	app, refused := open("guest", id)
	require.Empty(t, refused)
	require.Equal(t, [2]string{id, own}, [2]string{app.Container, app.Instance})
	for _, user := range []string{"owner", "contributor", "root"} {
		_, refused = open(user, id)
		require.Equal(t, fault.Conflict, refused, "%s has none yet", user)
	}
	for user := range s.Sessions {
		_, refused = open(user, own)
		require.Equal(t, fault.NotFound, refused, user)
	}

	actor := func(user string) (view apps.ContainerView, code fault.Code) {
		a, err := s.Service.People.BySession(s.Sessions[user])
		require.NoError(t, err)
		view, err = s.Service.Apps.Container(a, own)
		return view, fault.CodeOf(err)
	}
	view, refused := actor("contributor")
	require.Empty(t, refused, "who may read the log may look after it")
	require.Equal(t, "guest", view.VisitorName)
	for _, user := range []string{"guest", "outsider"} {
		_, refused = actor(user)
		require.Equal(t, fault.NotFound, refused, user)
	}
}

type notedReads []state.Event

func (n *notedReads) Note(e state.Event) bool {
	*n = append(*n, e)
	return true
}

func TestLogRead_NamesThePrivateInstance(t *testing.T) {
	var reads notedReads
	s := managertest.New(t, service.Config{Reads: &reads})
	s.Fill()
	id := s.Container("Notebook")
	own := s.OwnInstance(id, "guest")
	a, err := s.Service.People.BySession(s.Sessions["contributor"])
	require.NoError(t, err)
	require.NoError(t, s.Service.Apps.CheckLogDownload(a, id))
	require.NoError(t, s.Service.Apps.CheckLogDownload(a, own))
	require.Len(t, reads, 2)
	require.Equal(t, []string{"", own}, []string{reads[0].Extra["instance"], reads[1].Extra["instance"]})
}

// TestAVisitorTakesAnInstanceThatIsReady with the first request, as a program does, too.
func TestAVisitorTakesAnInstanceThatIsReady(t *testing.T) {
	s := managertest.New(t, service.Config{})
	s.Fill()
	id := s.Container("Notebook")
	c, _ := s.Read(id)
	c.Spec().Instances, c.Spec().MinInstances, c.Spec().MaxInstances = spec.PerUser, 1, 1
	now := time.Now().UTC()
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: now})
	s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner", Time: now})
	var vacancy *apps.Vacancy
	_, err := s.Service.Apps.OpenApp(s.Sessions["guest"], "", id, "")
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	require.NotErrorAs(t, err, &vacancy, "it doesn't run yet")

	var ready state.Instance
	require.NoError(t, s.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.PoolOf(id)
		ready = all[0]
		return err
	}))
	s.Do(&state.ContainerPlaced{Container: ready.ID, Generation: ready.Status.Generation, Node: managertest.Host})
	s.Do(&state.ContainerReported{Container: ready.ID, Node: managertest.Host, Generation: ready.Status.Generation,
		Seq: 1, Done: true, State: state.Running, DockerID: managertest.DockerID, Time: now})
	_, err = s.Service.Apps.OpenApp(s.Sessions["guest"], "", id, "")
	require.ErrorAs(t, err, &vacancy)
	require.NoError(t, vacancy.Take(t.Context()))
	app, err := s.Service.Apps.OpenApp(s.Sessions["guest"], "", id, "")
	require.NoError(t, err)
	require.Equal(t, ready.ID, app.Instance)
	_, err = s.Service.Apps.OpenApp(s.Sessions["owner"], "", id, "")
	require.NotErrorAs(t, err, &vacancy, "all places are taken")
}
