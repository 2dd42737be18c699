package timeline_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/visits"
	"kiosc/manager/managertest"
	"kiosc/manager/node/health"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
)

type site struct {
	*managertest.Site
	*timeline.Timeline
	reads *visits.Reads
}

func newSite(t *testing.T, level state.FeatureLevel) *site {
	t.Parallel()
	s := &site{Site: managertest.New(t, service.Config{})}
	s.Level = level
	s.Fill()
	node, logger := s.Site.Node.Node, slog.New(slog.DiscardHandler)
	s.reads = visits.NewReads(node, node.Store(), logger)
	s.Timeline = timeline.New(timeline.Config{Node: node, Health: health.New(node), Reads: s.reads, Logger: logger})
	return s
}

func (s *site) as(user string) auth.Actor {
	a, err := s.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a.From("192.0.2.1")
}

func (s *site) download(user string, file int) (auth.Actor, state.Event) {
	a := s.as(user)
	return a, timeline.NewEvent(a, timeline.AppFiles, s.Project, "file_download", "download file {file}",
		state.EventObject{Label: "file", ID: fmt.Sprint(file)})
}

// flush reports what is waiting, as a manager does when it stops.
func (s *site) flush() {
	ctx, cancel := context.WithCancel(s.T.Context())
	cancel()
	require.NoError(s.T, s.reads.Run(ctx))
}

func (s *site) events(user, name string) []timeline.Event {
	events, err := s.List(auth.Operator(), "", timeline.Filter{User: user, Name: name, Limit: timeline.MaxEvents})
	require.NoError(s.T, err)
	return events
}

func TestReads_AtLevel6AreRecordedWithoutAddresses(t *testing.T) {
	s := newSite(t, 6)
	for range 2 {
		require.NoError(t, s.NoteRead(s.download("guest", 1)))
		require.NoError(t, s.NoteRead(s.download("guest", 2)))
		s.NoteDenial(s.download("outsider", 1))
		s.flush()
	}
	events := s.events("guest", "file_download")
	require.Len(t, events, 2)
	require.Empty(t, events[0].Extra)
	require.Len(t, s.events("outsider", "file_download_denied"), 1)
}

func TestReads_AFloodDisplacesNothing(t *testing.T) {
	s := newSite(t, state.KnownLevel)
	before := s.Site.Node.Node.Store().AppliedIndex()
	for i := range 6000 {
		s.NoteDenial(s.download("outsider", i))
	}
	s.NoteDenial(s.download("guest", 1))
	s.flush()
	require.Equal(t, before+1, s.Site.Node.Node.Store().AppliedIndex())
	require.Len(t, s.events("outsider", "file_download_denied"), state.MaxDenials)
	require.Len(t, s.events("outsider", "denials_omitted"), 1)
	require.Len(t, s.events("guest", "file_download_denied"), 1)
}

func TestReads_BeyondTheBufferAreCommittedDirectly(t *testing.T) {
	s := newSite(t, state.KnownLevel)
	for i := range 2003 {
		require.NoError(t, s.NoteRead(s.download("guest", i)))
	}
	require.Len(t, s.events("guest", "file_download"), 3)

	before := s.Site.Node.Node.Store().AppliedIndex()
	require.NoError(t, s.NoteRead(s.download("guest", 2002)))
	require.Equal(t, before, s.Site.Node.Node.Store().AppliedIndex(), "a repeat writes nothing")
}

func TestCodeDownload_NamesTheAppAndRevision(t *testing.T) {
	s := newSite(t, state.KnownLevel)
	code := s.UploadCode(s.Project, "index.html", "results")
	use := func(title string) {
		s.Edit(s.Container(title), func(c *spec.Spec) { c.Bundle, c.BundlePath = code, "/app" })
	}
	download := func() []timeline.Event {
		zip, err := s.Service.Bundles.Download(t.Context(), s.as("contributor"), s.Project, code)
		require.NoError(t, err)
		zip.Close()
		return s.events("contributor", "bundle_download")
	}
	use("Atlas")
	download()
	events := download()
	require.Len(t, events, 1)
	require.Equal(t, "download the code of Atlas, revision 2", events[0].Sentence())
	require.Equal(t, "192.0.2.1", events[0].Extra[state.AddressDetail])
	use("Copy")
	require.Contains(t, download()[0].Sentence(), "Copy (#2), Atlas (#2)")
}

func TestMove_OnlyAdministratorsSeeBothProjects(t *testing.T) {
	s := newSite(t, state.KnownLevel)
	target := uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["outsider"],
		Project: state.Project{ID: target, Title: "Rats", Type: state.TypeProject},
	})
	_, err := s.Service.Apps.Move(t.Context(), s.as("root"), s.Container("App"), target)
	require.NoError(t, err)
	both := s.events("root", "move_container_projects")
	require.Len(t, both, 1)
	require.Equal(t, "move app App from Mice to Rats", both[0].Sentence())
	for user, project := range map[string]string{"owner": s.Project, "outsider": target} {
		events, err := s.List(s.as(user), project, timeline.Filter{User: "root"})
		require.NoError(t, err)
		require.Len(t, events, 1)
		require.Len(t, events[0].Objects, 1)
		_, err = s.Get(s.as(user), both[0].ID)
		require.Error(t, err)
	}
}
