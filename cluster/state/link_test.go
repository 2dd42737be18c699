package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// link is one to c1 for two visitors at a time, which ends after a day.
func link(id string) state.Link {
	return state.Link{ID: id, Hash: []byte("hash of " + id), Container: "c1", Label: "for " + id, MaxVisitors: 2,
		Issuer: "ana", CreatedAt: t0, ExpiresAt: t0.Add(24 * time.Hour)}
}

// opened is somebody who opens the link l1 after a time.
func opened(who string, after time.Duration) *state.LinkOpened {
	return &state.LinkOpened{Link: []byte("hash of l1"), Hash: []byte("hash of " + who),
		At: t0.Add(after), ExpiresAt: t0.Add(after + 14*24*time.Hour)}
}

// visitors are those of the link l1.
func (f *fixture) visitors() (hashes []string) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		visits, err := tx.LinkVisitsOf("l1")
		for _, v := range visits {
			hashes = append(hashes, string(v.Hash))
		}
		return err
	}))
	return hashes
}

func (f *fixture) links() (ids []string) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		links, err := tx.LinksOf("c1")
		for _, l := range links {
			ids = append(ids, l.ID)
		}
		return err
	}))
	return ids
}

func newLinkFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.visited(nil)
	f.must(&state.LinkCreated{Link: link("l1")})
	return f
}

func TestLinkCreated_Refuses(t *testing.T) {
	f := newLinkFixture(t)
	for name, change := range map[string]func(*state.Link){
		"no label":             func(l *state.Link) { l.Label = " " },
		"a label of two lines": func(l *state.Link) { l.Label = "ana\r\nX-Admin: 1" },
		"a label twice":        func(l *state.Link) { l.Label = "for l1" },
		"nobody":               func(l *state.Link) { l.MaxVisitors = 0 },
		"too many":             func(l *state.Link) { l.MaxVisitors = state.MaxLinkVisitors + 1 },
		"an end before it":     func(l *state.Link) { l.ExpiresAt = l.CreatedAt },
	} {
		l := link("l2")
		change(&l)
		require.Equal(t, fault.Invalid, fault.CodeOf(f.apply(&state.LinkCreated{Link: l}).Err), name)
	}
	elsewhere := link("l2")
	elsewhere.Container = "c2"
	f.refused(fault.NotFound, &state.LinkCreated{Link: elsewhere})
	require.Equal(t, []string{"l1"}, f.links())
}

func TestLinkCreated_ForgetsExpiredLinks(t *testing.T) {
	f := newLinkFixture(t)
	f.must(opened("eve", 0))
	l := link("l2")
	l.Label, l.CreatedAt, l.ExpiresAt = "for l1", t0.Add(24*time.Hour), t0.Add(48*time.Hour)
	f.must(&state.LinkCreated{Link: l})
	require.Equal(t, []string{"l2"}, f.links())
	require.Empty(t, f.visitors())
}

func TestLinkOpened(t *testing.T) {
	f := newLinkFixture(t)
	v := f.must(opened("eve", time.Hour)).(state.LinkVisit)
	require.Equal(t, t0.Add(24*time.Hour), v.ExpiresAt, "nobody stays for longer than the link is valid")
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		name, err := tx.VisitorOf(&state.Instance{Container: "c1", Visitor: v.User()})
		require.Equal(t, "link:for l1", name.Name)
		return err
	}))
	f.refused(fault.NotFound, opened("tom", 24*time.Hour))
	unknown := opened("tom", 0)
	unknown.Link = []byte("guessed")
	f.refused(fault.NotFound, unknown)
}

func TestLinkOpened_HasRoomForSoMany(t *testing.T) {
	f := newLinkFixture(t)
	f.must(opened("eve", 0))
	f.must(opened("tom", time.Minute))
	f.refused(fault.Conflict, opened("kim", 2*time.Minute))

	now := t0.Add(state.LinkPatience)
	f.must(&state.CredentialsUsed{Sessions: []state.CredentialUse{{Hash: []byte("hash of eve"), At: now}}})
	f.refused(fault.Conflict, opened("kim", state.LinkPatience))
	f.must(opened("kim", state.LinkPatience+time.Minute))
	require.Equal(t, []string{"hash of eve", "hash of kim"}, f.visitors(), "who has done nothing for long makes room")
}

func TestLinkVisitors_HaveNoRole(t *testing.T) {
	f := newLinkFixture(t)
	guest := state.Guest
	f.must(&state.ProjectChanged{ID: "p1", PublicAccess: &guest, At: t0})
	v := f.must(opened("eve", 0)).(state.LinkVisit)
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		role, err := tx.RoleOf("p1", "any user")
		require.Equal(t, guest, role)
		require.NoError(t, err)
		role, err = tx.RoleOf("p1", v.User())
		require.Empty(t, role)
		return err
	}))
}

func TestLinkVisitors_HaveNamesOfTheirOwn(t *testing.T) {
	f := newLinkFixture(t)
	name := func(v state.LinkVisit) (name string) {
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			u, err := tx.VisitorOf(&state.Instance{Container: "c1", Visitor: v.User()})
			name = u.Name
			return err
		}))
		return name
	}
	eve, tom := f.must(opened("eve", 0)).(state.LinkVisit), f.must(opened("tom", time.Minute)).(state.LinkVisit)
	require.Equal(t, [2]string{"link:for l1", "link:for l1 (2)"}, [2]string{name(eve), name(tom)})
	kim := f.must(opened("kim", time.Hour)).(state.LinkVisit)
	require.Equal(t, eve.User(), kim.User(), "who takes a place has its name, or there would be ever more of them")
}

// TestLinkVisitors_StayWithAReplica has one who came by a link, and whose name is no user's.
func TestLinkVisitors_StayWithAReplica(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Release090})
	c := container("c1")
	c.Replicas = 2
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	for _, id := range f.instances() {
		f.runs(id)
	}
	f.must(&state.LinkCreated{Link: link("l1")})
	v := f.must(opened("eve", 0)).(state.LinkVisit)
	for _, id := range f.instances() {
		f.must(&state.AppsAccessed{Accesses: []state.Access{
			{Container: "c1", User: "link:for l1", First: t0, Last: t0, Instance: id}}})
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			c, _, err := tx.Container("c1")
			require.NoError(t, err)
			one, _, err := tx.InstanceFor(&c, v.User())
			require.Equal(t, id, one.ID)
			return err
		}))
	}
}

func TestLinkRevoked_EndsInstances(t *testing.T) {
	f := newLinkFixture(t)
	v := f.must(opened("eve", 0)).(state.LinkVisit)
	f.must(&state.InstanceWanted{Container: "c1", ID: "i-eve", User: v.User(), UserName: "link:for l1", Time: t0})
	f.runs("i-eve")
	f.must(&state.LinkRevoked{Container: "c1", ID: "l1", User: "ana", At: t0})
	f.refused(fault.NotFound, &state.LinkRevoked{Container: "c1", ID: "l1"})
	require.Empty(t, f.visitors())
	f.refused(fault.NotFound, opened("tom", 0))
	f.gone("i-eve")
	require.Empty(t, f.instances())
}

func TestLinkRevoked_FreesSeats(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Release090})
	c := container("c1")
	c.Instances, c.Seats, c.MaxInstances = spec.Seats, 1, 1
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.LinkCreated{Link: link("l1")})
	v := f.must(opened("eve", 0)).(state.LinkVisit)
	f.must(&state.InstanceWanted{Container: "c1", ID: "i1", User: v.User(), UserName: "link:for l1", Time: t0})
	f.refused(fault.Conflict, wanted("u1"))
	f.must(&state.LinkRevoked{Container: "c1", ID: "l1", User: "ana", At: t0})
	require.Equal(t, "i1", f.must(wanted("u1")).(state.Instance).ID, "others have seats there, so it goes on")
}

func TestLinks_GoWithTheirContainer(t *testing.T) {
	f := newLinkFixture(t)
	v := f.must(opened("eve", 0)).(state.LinkVisit)
	f.must(&state.InstanceWanted{Container: "c1", ID: "i-eve", User: v.User(), UserName: "link:for l1", Time: t0})
	f.runs("i-eve")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0})
	f.refused(fault.NotFound, opened("tom", 0))
	f.refused(fault.Conflict, &state.LinkCreated{Link: link("l2")})
	f.gone("i-eve")
	_, there := f.container("c1")
	require.False(t, there)
	require.Empty(t, f.links())
	require.Empty(t, f.visitors())
}
