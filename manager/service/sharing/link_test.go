package sharing_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/sharing"
)

// sharedApp is a site with a running app and a link to it.
type sharedApp struct {
	*managertest.Site
	settings  service.Settings
	container string
	link      string // secret
}

func newSharedApp(t *testing.T) *sharedApp {
	s := &sharedApp{settings: service.Settings{ShareLinks: true}}
	s.Site = managertest.New(t, service.Config{Now: func() *service.Settings { return &s.settings }})
	s.Fill()
	s.container = s.Running("Notebook")
	_, link, err := s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), s.container,
		sharing.LinkInput{Label: "Reviewer 2", Days: 30, MaxVisitors: 2})
	require.NoError(t, err)
	s.link = link
	return s
}

func (s *sharedApp) actor(user string) auth.Actor {
	a, err := s.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

// visit opens the link from an address and returns the visitor's secret.
func (s *sharedApp) visit(address string) (string, fault.Code) {
	_, secret, _, err := s.Service.Sharing.OpenLink(s.T.Context(), s.link, "", false, address)
	return secret, fault.CodeOf(err)
}

func (s *sharedApp) open(secret, address string) fault.Code {
	_, err := s.Service.Apps.OpenApp(secret, "", s.container, address)
	return fault.CodeOf(err)
}

func TestLinks_KeepToTheProjectsLimits(t *testing.T) {
	s := newSharedApp(t)
	secret, refused := s.visit("192.0.2.1")
	require.Empty(t, refused)
	require.Empty(t, s.open(secret, "192.0.2.1"))

	limit := func(a state.ProjectAccess) {
		s.Do(&state.ProjectChanged{ID: s.Project, Access: &a, At: time.Now().UTC()})
	}
	limit(state.ProjectAccess{Restricted: true, AllowList: []string{"10.1.0.0/16"}})
	require.Equal(t, fault.Forbidden, s.open(secret, "192.0.2.1"))
	require.Empty(t, s.open(secret, "10.1.2.3"))
	_, refused = s.visit("192.0.2.1")
	require.Equal(t, fault.Forbidden, refused, "and takes no place")
	limit(state.ProjectAccess{Blocked: true})
	require.Equal(t, fault.Forbidden, s.open(secret, "10.1.2.3"))
}

func TestLinks_LeadNowhereWhereTheSiteHasNone(t *testing.T) {
	s := newSharedApp(t)
	secret, _ := s.visit("192.0.2.1")
	s.settings.ShareLinks = false
	require.Equal(t, fault.Unauthenticated, s.open(secret, "192.0.2.1"))
	_, refused := s.visit("192.0.2.1")
	require.Equal(t, fault.NotFound, refused)
	_, _, err := s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), s.container,
		sharing.LinkInput{Label: "Ana", Days: 1, MaxVisitors: 1})
	require.Equal(t, fault.Forbidden, fault.CodeOf(err))
	links, err := s.Service.Sharing.Links(s.actor("owner"), s.container)
	require.NoError(t, err)
	require.Len(t, links, 1, "those that there are can still be revoked")
}

func TestCreateLink_BoundsItsLife(t *testing.T) {
	s := newSharedApp(t)
	s.settings.MaxLinkDays = 3
	for days, want := range map[int]fault.Code{0: fault.Invalid, 3: "", 4: fault.Invalid} {
		_, _, err := s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), s.container,
			sharing.LinkInput{Label: "Ana", Days: days, MaxVisitors: 1})
		require.Equal(t, want, fault.CodeOf(err), days)
	}
}

func TestCreateLink_ReviewersShareTheApp(t *testing.T) {
	s := newSharedApp(t)
	review := sharing.LinkInput{Label: "Journal", Days: 1, Review: true}
	l, secret, err := s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), s.container, review)
	require.NoError(t, err)
	require.Equal(t, state.MaxLinkVisitors, l.MaxVisitors)
	s.link = secret
	visitor, refused := s.visit("192.0.2.1")
	require.Empty(t, refused)
	require.Empty(t, s.open(visitor, "192.0.2.1"))
	links, err := s.Service.Sharing.Links(s.actor("owner"), s.container)
	require.NoError(t, err)
	require.Zero(t, links[0].Visitors)
	require.Empty(t, links[0].Visits, "nothing of today")

	own := s.Container("Own")
	l.ID, l.Hash, l.Container = "l", []byte("l"), own
	s.Do(&state.LinkCreated{Link: l})
	c, _ := s.Read(own)
	c.Spec().Instances, c.Spec().MaxInstances = spec.PerUser, 3
	s.Do(&state.ContainerUpdated{Container: own, Spec: *c.Spec(), Seen: c.Container.ModifiedAt, Time: time.Now().UTC()})
	_, _, err = s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), own, review)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	reviewer := auth.Actor{User: state.User{ID: "link-l.1", Name: l.UserName(1)}, App: own}
	_, err = s.Service.Apps.Open(t.Context(), reviewer, own, nil, "")
	require.Equal(t, fault.Conflict, fault.CodeOf(err), "nor does an app that was changed since start one")
}

func TestLinks_VisitorsChooseParameters(t *testing.T) {
	s := newSharedApp(t)
	c, _ := s.Read(s.Container("Own"))
	c.Spec().Instances, c.Spec().Parameters = spec.PerUser, map[string]string{"how": "choice fast exact"}
	s.Do(&state.ContainerUpdated{Container: c.ID, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now().UTC()})
	_, link, err := s.Service.Sharing.CreateLink(t.Context(), s.actor("owner"), c.ID,
		sharing.LinkInput{Label: "Ana", Days: 1, MaxVisitors: 1})
	require.NoError(t, err)
	s.link = link
	secret, _ := s.visit("192.0.2.1")
	a, err := s.Service.People.Visitor(secret)
	require.NoError(t, err)
	view, err := s.Service.Apps.Visited(a, c.ID)
	require.NoError(t, err)
	require.Equal(t, c.Spec().Parameters, view.Spec().Parameters, "the lobby asks for them")
	values := map[string]string{"how": "fast"}
	_, err = s.Service.Apps.Open(t.Context(), a, c.ID, values, "")
	require.NoError(t, err)
	view, err = s.Service.Apps.Visited(a, c.ID)
	require.NoError(t, err)
	require.Equal(t, values, view.Instance.Values)
}

func TestFindLink_SlowsGuessing(t *testing.T) {
	s := newSharedApp(t)
	var code fault.Code
	for range 200 {
		guess, _ := auth.NewSecret("")
		_, err := s.Service.Sharing.FindLink(guess, "192.0.2.1")
		if code = fault.CodeOf(err); code == fault.TooMany {
			break
		}
		require.Equal(t, fault.NotFound, code)
	}
	require.Equal(t, fault.TooMany, code)
	_, err := s.Service.Sharing.FindLink(s.link, "192.0.2.2")
	require.NoError(t, err, "others don't wait")
}

// TestLinks_OfContributors are made where the project allows it, until it doesn't any more.
func TestLinks_OfContributors(t *testing.T) {
	s := newSharedApp(t)
	share := func(user string) fault.Code {
		_, _, err := s.Service.Sharing.CreateLink(t.Context(), s.actor(user), s.container,
			sharing.LinkInput{Label: user, Days: 1, MaxVisitors: 1})
		return fault.CodeOf(err)
	}
	allow := func(may bool) {
		_, err := s.Service.Projects.Update(t.Context(), s.actor("owner"), s.Project, projects.Input{ContributorLinks: &may})
		require.NoError(t, err)
	}
	require.Equal(t, fault.Forbidden, share("contributor"))
	allow(true)
	require.Empty(t, share("contributor"))
	require.Equal(t, fault.Forbidden, share("guest"))
	allow(false)
	require.Equal(t, fault.Forbidden, share("contributor"))
}
