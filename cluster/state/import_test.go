package state_test

import (
	"crypto/sha256"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestAPasswordIsHashedAnew(t *testing.T) {
	f := newFixture(t)
	f.must(&state.UserChanged{ID: "u1", PasswordHash: ptr("old")})
	s := state.Session{Hash: hash('1', 1), User: "u1", CreatedAt: t0, ExpiresAt: t0.Add(1)}
	f.must(&state.SessionOpened{Session: s})
	f.must(&state.PasswordRehashed{User: "u1", Was: "old", Now: "new"})
	require.Equal(t, "new", f.user("u1").PasswordHash)
	require.True(t, f.session(s.Hash), "it is the same password")
	f.must(&state.PasswordRehashed{User: "u1", Was: "old", Now: "late"})
	require.Equal(t, "new", f.user("u1").PasswordHash, "who has changed the password meanwhile keeps the new one")
	f.must(&state.PasswordRehashed{User: "nobody", Was: "old", Now: "new"})
}

// moved is a Imported from one original Kiosc.
func moved(c state.Imported) *state.Imported {
	c.Site, c.Event = "old", state.Event{ID: "e", Time: t0, Name: "import"}
	return &c
}

// newCluster is a store as a new cluster has it.
func newCluster(t *testing.T) *fixture {
	store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	t.Cleanup(func() { store.Close() })
	f := &fixture{T: t, store: store}
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.UserCreated{User: state.User{ID: "first", Name: "admin", PasswordHash: "first's", Superuser: true,
		Active: true}})
	f.must(&state.ProjectCreated{Project: state.Project{ID: "demo", Title: "Demo", Type: state.TypeProject},
		Owner: "first"})
	c := container("c0")
	c.Project = "demo"
	f.must(&state.ContainerCreated{Container: c})
	return f
}

func (f *fixture) view(look func(tx *state.Tx) error) {
	f.Helper()
	require.NoError(f, f.store.View(look))
}

func (f *fixture) told() (n uint64) {
	f.Helper()
	f.view(func(tx *state.Tx) (err error) {
		n, err = tx.VerifyEvents()
		return err
	})
	return n
}

// household is one of each kind of thing that can move in.
func household() *state.Imported {
	c := container("c1")
	c.Action, c.ActionUser, c.State = state.Start, "ana", state.Running
	return moved(state.Imported{
		Users: []state.ImportedUser{
			{User: state.User{ID: "a", Name: "admin", Active: false}, Replaces: "first"},
			{User: state.User{ID: "u1", Name: "ana", Active: true, AuthType: state.AuthOIDC, Subject: "i#1"}},
			{User: state.User{ID: "u2", Name: "ben", AdditionalEmails: []string{"b@example.org"}}},
		},
		Projects: []state.ProjectCreated{
			{Project: state.Project{ID: "k1", Title: "Lab", Type: state.TypeCategory}, Owner: "a", Assignment: "r0"},
			{Project: state.Project{ID: "p1", Title: "Lab", Parent: "k1", Type: state.TypeProject, Upstream: true},
				Owner: "u1"},
		},
		Roles: []state.RoleAssignment{{ID: "r1", Project: "p1", User: "u2", Role: state.Delegate}},
		Sites: []state.ImportedSite{{RemoteSite: state.RemoteSite{ID: "s1", Name: "SODAR", URL: "https://sodar.example"},
			Given: []state.RemoteProject{{Project: "p1", Level: state.LevelReadRoles}, {Project: "gone"}}}},
		Invites: []state.Invite{{ID: "i1", Hash: hash('i', 1), Project: "k1", Role: state.Guest, Email: "x@example.org",
			ExpiresAt: t0.Add(1)}},
		Templates:  []state.Template{{ID: "t1", Spec: c.Spec}, {ID: "t2", Spec: c.Spec}},
		Containers: []state.FlatContainer{c},
		Folders:    []state.Folder{{ID: "d1", Project: "p1", Name: "data", Owner: "u1"}},
		Files: []state.FileAdded{{File: state.File{ID: "f1", Project: "p1", Folder: "d1", Name: "empty", Owner: "u1",
			ContentType: "text/plain"}, Content: state.UploadedContent{Upload: "none", Hash: sum(nil)}}},
		Tokens: []state.Token{{ID: "k1", Hash: hash('k', 1), User: "u1"}},
		Events: []state.ImportedEvents{{ImportRange: state.ImportRange{To: state.ImportCursor{Time: t0, Row: 2}},
			Events: []state.Event{{ID: "old1", Time: t0}, {ID: "old2", Time: t0}}}},
	})
}

func sum(content []byte) []byte {
	s := sha256.Sum256(content)
	return s[:]
}

func TestAnOriginalMovesIn(t *testing.T) {
	f := newCluster(t)
	token := state.Token{ID: "t0", Hash: hash('t', 0), User: "first"}
	f.must(&state.TokenCreated{Token: token})
	result := f.must(household()).(state.ImportResult)
	require.Empty(t, result.LeftOut)
	require.Equal(t, state.ImportResult{Came: 15, Renamed: []state.ImportNote{{ID: "p1", Text: "Lab (2)"},
		{ID: "t2", Text: "App c1 (2)"}}}, result)
	require.Equal(t, uint64(3), f.told())

	t.Log("the first user's place is taken")
	require.Equal(t, state.User{ID: "a", Name: "admin", PasswordHash: "first's", Superuser: true, Active: true},
		f.user("a"))
	require.Empty(t, f.user("first").Name)
	f.view(func(tx *state.Tx) error {
		owner, _, err := tx.OwnerOf("demo")
		require.Equal(t, "a", owner.User)
		kept, ok, err2 := tx.Token(token.Hash)
		require.True(t, ok)
		require.Equal(t, "a", kept.User)
		p, _, err3 := tx.Project("p1")
		require.True(t, p.Upstream)
		given, err4 := tx.RemoteProjects("s1")
		require.Equal(t, []state.RemoteProject{{Project: "p1", Level: state.LevelReadRoles}}, given)
		return errors.Join(err, err2, err3, err4)
	})
	c, _ := f.container("c1")
	require.Equal(t, state.Initial, c.Status.State)
	require.False(t, c.Status.Differs() || c.Status.Pending(), "nothing is begun")
	require.Equal(t, state.Start, c.Status.Action)

	t.Log("what is here already counts as having come")
	result = f.must(moved(state.Imported{Roles: []state.RoleAssignment{
		{ID: "r9", Project: "p1", User: "u2", Role: state.Guest}}})).(state.ImportResult)
	require.Equal(t, state.ImportResult{Here: 1}, result)
	f.view(func(tx *state.Tx) error {
		require.True(t, tx.IsImported("role", "r9"))
		return nil
	})

	t.Log("again: nothing is undone that was changed or deleted since")
	f.must(&state.UserChanged{ID: "u2", FullName: ptr("Ben")})
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0})
	events := f.told()
	result = f.must(household()).(state.ImportResult)
	require.Equal(t, state.ImportResult{Here: 15}, result)
	require.Equal(t, events, f.told(), "and nothing is told")
	require.Equal(t, "Ben", f.user("u2").FullName)
	_, ok := f.container("c1")
	require.False(t, ok)
	f.refused(fault.Conflict, &state.Imported{Site: "another"})
}

func TestPartsMoveInOnce(t *testing.T) {
	f := newCluster(t)
	f.must(household())
	line := func(text string) state.LogChunk {
		chunk, err := state.PackLog([]state.LogEntry{{Time: t0, Process: state.ProcessDocker, Text: text}})
		require.NoError(t, err)
		return chunk
	}
	at := func(row int64) state.ImportCursor { return state.ImportCursor{Time: t0, Row: row} }
	first := state.ImportedLog{Container: "c1", ImportRange: state.ImportRange{To: at(1)}, Chunk: line("one")}
	second := state.ImportedLog{Container: "c1", ImportRange: state.ImportRange{From: at(1), To: at(2)}, Chunk: line("two")}
	for range 2 {
		f.must(moved(state.Imported{Logs: []state.ImportedLog{first, second, first}}))
	}
	require.Len(t, f.log("c1"), 2)
	f.view(func(tx *state.Tx) error {
		place, err := tx.ImportedLog("c1")
		require.True(t, at(1).Before(place) && !place.Before(at(2)))
		return err
	})
	first.Container = "gone"
	require.Len(t, f.must(moved(state.Imported{Logs: []state.ImportedLog{first}})).(state.ImportResult).LeftOut, 1)
}

func TestWhatCantMoveIn(t *testing.T) {
	f := newCluster(t)
	f.must(household())
	for text, c := range map[string]state.Imported{
		"already exists":                  {Users: []state.ImportedUser{{User: state.User{ID: "x", Name: "ANA"}}}},
		"A user name must have":           {Users: []state.ImportedUser{{User: state.User{ID: "x", Name: ""}}}},
		"the same OpenID Connect subject": {Users: []state.ImportedUser{{User: state.User{ID: "x", Name: "eve", Subject: "i#1"}}}},
		"category does not exist": {Projects: []state.ProjectCreated{{Project: state.Project{ID: "x", Title: "x",
			Parent: "p1"}}}},
		"owner does not exist": {Projects: []state.ProjectCreated{{Project: state.Project{ID: "x", Title: "x",
			Type: "PROJECT"}}}},
		"user does not exist": {Roles: []state.RoleAssignment{{ID: "x", Project: "p1", User: "x", Role: state.Guest}}},
		"only to categories":  {Roles: []state.RoleAssignment{{ID: "x", Project: "p1", User: "a", Role: state.Finder}}},
		"cannot be assigned":  {Roles: []state.RoleAssignment{{ID: "x", Project: "p1", User: "a", Role: state.Owner}}},
		"no such folder": {Folders: []state.Folder{{ID: "x", Project: "p1", Name: "x", Parent: "x"}},
			Containers: []state.FlatContainer{{ID: "c0"}}},
		"project does not exist": {Containers: []state.FlatContainer{{ID: "x", Project: "k1"}}},
	} {
		before := f.told()
		result := f.must(moved(c)).(state.ImportResult)
		require.Len(t, result.LeftOut, 1, text)
		require.Contains(t, result.LeftOut[0].Text, text)
		require.Equal(t, before, f.told(), text)
	}
	used := newFixture(t)
	used.must(&state.UserCreated{User: state.User{ID: "u2", Name: "ben"}})
	used.refused(fault.Conflict, household())
}
