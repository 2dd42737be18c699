package search_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/search"
)

func newSite(t *testing.T) *managertest.Site {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	return s
}

// found are the kinds and titles of what a user finds, in order.
func found(s *managertest.Site, user, query string) (titles []string) {
	s.T.Helper()
	hits, _, err := s.Service.Search.Find(actor(s, user), query)
	require.NoError(s.T, err)
	for _, h := range hits {
		titles = append(titles, string(h.Kind)+" "+h.Title)
	}
	return titles
}

func actor(s *managertest.Site, user string) auth.Actor {
	a, err := s.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

func add(s *managertest.Site, change func(*state.FlatContainer)) string {
	c := state.FlatContainer{ID: uuid.NewString(), Project: s.Project, CreatedAt: time.Now().UTC(), Spec: spec.Spec{
		Repository: "nginx", Tag: "1", Port: 80, Timeout: 60, MaxRetries: 5, InactivityDays: 7,
	}}
	change(&c)
	s.Do(&state.ContainerCreated{Container: c, User: "owner"})
	return c.ID
}

func TestFind(t *testing.T) {
	s := newSite(t)
	id := add(s, func(c *state.FlatContainer) { c.Title, c.Description = "Kidney atlas", "Cells of 12 donors" })
	add(s, func(c *state.FlatContainer) { c.Title, c.Repository = "Atlas", "registry.example.org/cellxgene" })
	add(s, func(c *state.FlatContainer) {
		c.Title = "Ärzte und Mäuse"
		c.Labels = map[string]string{"team": "atlas"}
	})
	s.Do(&state.TemplateCreated{Template: state.Template{ID: uuid.NewString(), Project: s.Project,
		Spec: spec.Spec{Title: "My atlas", Repository: "nginx", Tag: "1", Port: 80, Timeout: 60, MaxRetries: 5,
			InactivityDays: 7}}})
	for query, want := range map[string][]string{
		"atlas": {"container Atlas", "container Kidney atlas", "template My atlas",
			"container Ärzte und Mäuse"},
		"ATLAS type:container":         {"container Atlas", "container Kidney atlas", "container Ärzte und Mäuse"},
		"type:containertemplate atlas": {"template My atlas"},
		"kidney type:app":              {"container Kidney atlas"},
		"kidney donors":                {"container Kidney atlas"},
		"mice kidney":                  {"container Kidney atlas"}, // the project's title counts
		"mice":                         {"project Mice"},
		"CellxGene":                    {"container Atlas"},
		"team=atlas":                   {"container Ärzte und Mäuse"},
		"ärzte":                        {"container Ärzte und Mäuse"},
		"ÄRZTE mäuse":                  {"container Ärzte und Mäuse"},
		id:                             {"container Kidney atlas"},
		"kidney liver":                 nil,
		"":                             nil,
		"type:container":               nil,
	} {
		require.Equal(t, want, found(s, "guest", query), query)
		require.Equal(t, want, found(s, "root", query), query)
	}
	require.Empty(t, found(s, "outsider", "atlas"))
	require.Empty(t, found(s, "guest", "outsider"), "users are for administrators")
	require.Equal(t, []string{"user outsider"}, found(s, "root", "outsider"))
	for _, bad := range []string{"type:planet x", strings.Repeat("a", search.MaxQuery+1), "a\xff"} {
		_, _, err := s.Service.Search.Find(actor(s, "guest"), bad)
		require.Equal(t, fault.Invalid, fault.CodeOf(err), bad)
	}
}

func TestFind_TellsOfMore(t *testing.T) {
	s := newSite(t)
	for i := range search.MaxHits + 1 {
		s.Container(fmt.Sprint("App ", i))
	}
	hits, more, err := s.Service.Search.Find(actor(s, "guest"), "app")
	require.NoError(t, err)
	require.True(t, more)
	require.Len(t, hits, search.MaxHits)
	require.Equal(t, "App 0", hits[0].Title)
	_, more, err = s.Service.Search.Find(actor(s, "guest"), "app 100")
	require.NoError(t, err)
	require.False(t, more)
}

// BenchmarkFind looks for a word that one of 20,000 containers has, that each has, and that none has.
func BenchmarkFind(b *testing.B) {
	store, err := state.Open(filepath.Join(b.TempDir(), "state.db"))
	require.NoError(b, err)
	defer store.Close()
	batch := []state.Entry{
		{Index: 1, Command: &state.UserCreated{User: state.User{ID: "u", Name: "u", Active: true}}},
	}
	const projects, each = 1000, 20
	for p := range projects {
		project := fmt.Sprint("p", p)
		batch = append(batch, state.Entry{Index: uint64(len(batch) + 1), Command: &state.ProjectCreated{Owner: "u",
			Project: state.Project{ID: project, Title: "Study " + project, Type: state.TypeProject}}})
		for c := range each {
			batch = append(batch, state.Entry{Index: uint64(len(batch) + 1), Command: &state.ContainerCreated{
				Container: state.FlatContainer{ID: fmt.Sprint(project, "c", c), Project: project, Spec: spec.Spec{
					Title: fmt.Sprint("App ", p*each+c), Description: strings.Repeat("What it shows. ", 10),
					Repository: "registry.example.org/group/app", Tag: "1.0", Port: 80, Timeout: 60, MaxRetries: 5,
					InactivityDays: 7, Environment: []byte(`{"LEVEL":"info"}`)}}}})
		}
	}
	results, err := store.Apply(batch)
	require.NoError(b, err)
	for _, r := range results {
		require.NoError(b, r.Err)
	}
	finder := search.New(store, false)
	for _, query := range []string{"19999", "app", "nowhere"} {
		b.Run(query, func(b *testing.B) {
			for b.Loop() {
				_, _, err := finder.Find(auth.Operator(), query)
				require.NoError(b, err)
			}
		})
	}
}
