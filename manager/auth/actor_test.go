package auth_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// projects is a state with one project for each thing that can keep people from their rights.
func projects(t *testing.T) *state.Store {
	store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close()) })
	index := uint64(0)
	do := func(c state.Command) {
		index++
		results, err := store.Apply([]state.Entry{{Index: index, Command: c}})
		require.NoError(t, err)
		require.NoError(t, results[0].Err, "%T", c)
	}
	do(&state.FeatureLevelReached{Level: state.KnownLevel})
	for _, name := range []string{"owner", "worker", "guest", "viewer", "stranger", "root"} {
		do(&state.UserCreated{User: state.User{
			ID:        name,
			Name:      name,
			Active:    true,
			Superuser: name == "root",
			CreatedAt: time.Unix(1, 0).UTC(),
		}})
	}
	for _, p := range []state.Project{
		{ID: "plain"},
		{ID: "archived", Archived: true},
		{ID: "upstream", Upstream: true},
		{ID: "blocked", Access: &state.ProjectAccess{Blocked: true}},
		{ID: "restricted", Access: &state.ProjectAccess{Restricted: true, AllowList: []string{"10.1.0.0/16"}}},
	} {
		p.Title, p.Type = "The "+p.ID+" one", state.TypeProject
		do(&state.ProjectCreated{Project: p, Owner: "owner"})
		if p.Upstream { // which gives the roles there
			continue
		}
		for user, role := range map[string]state.Role{
			"worker": state.Contributor,
			"guest":  state.Guest,
			"viewer": state.Viewer,
		} {
			do(&state.RoleAssigned{ID: p.ID + user, Project: p.ID, User: user, Role: role})
		}
	}
	return store
}

// TestActor_IsRefusedWithTheReason has a sentence for each reason, so that people know whom to ask.
func TestActor_IsRefusedWithTheReason(t *testing.T) {
	store := projects(t)
	actor := func(name string) (a auth.Actor) {
		require.NoError(t, store.View(func(tx *state.Tx) (err error) {
			a.User, _, err = tx.User(name)
			return err
		}))
		return a
	}
	token := func(name string, scope state.Scope, project string) auth.Actor {
		a := actor(name)
		a.API, a.Scope, a.Project = true, scope, project
		return a
	}
	inactive := actor("owner")
	inactive.User.Active = false
	const hidden, role = "The project does not exist", "Your role in this project"
	for _, c := range []struct {
		who     auth.Actor
		project string
		right   auth.Right
		refusal string // how it begins; empty for none
	}{
		{actor("worker"), "plain", auth.StartContainer, ""},
		{actor("guest"), "plain", auth.StartContainer, role},
		{actor("viewer"), "plain", auth.ViewContainer, role},
		{actor("stranger"), "plain", auth.ViewContainer, hidden},
		{actor("root"), "unknown", auth.ViewContainer, hidden},
		{inactive, "plain", auth.ViewContainer, hidden},
		{auth.Operator(), "plain", auth.DeleteProject, ""},

		{token("owner", state.ScopeRead, ""), "plain", auth.ViewContainer, ""},
		{token("owner", state.ScopeRead, ""), "plain", auth.StartContainer, "The scope of this API token"},
		{token("guest", state.ScopeRead, ""), "plain", auth.StartContainer, role},
		{token("owner", "", "plain"), "plain", auth.StartContainer, ""},
		{token("owner", "", "archived"), "plain", auth.ViewContainer, hidden},
		{token("root", "", "archived"), "plain", auth.ViewContainer, hidden},

		{actor("owner"), "archived", auth.ViewContainer, ""},
		{actor("owner"), "archived", auth.StartContainer, "This project is archived"},
		{actor("owner"), "archived", auth.UpdateProject, ""}, // else nobody could unarchive it
		{actor("root"), "archived", auth.StartContainer, ""},

		{actor("owner"), "upstream", auth.StartContainer, ""},
		{actor("owner"), "upstream", auth.UpdateMembers, "This project is managed by the upstream"},
		{actor("root"), "upstream", auth.UpdateMembers, "This project is managed by the upstream"},

		{actor("owner"), "blocked", auth.FindProject, ""},
		{actor("owner"), "blocked", auth.ViewProject, "Access to this project is blocked"},
		{actor("root"), "blocked", auth.ViewProject, ""},

		{actor("worker").From("10.1.2.3"), "restricted", auth.ViewProject, ""},
		{actor("worker").From("10.2.2.3"), "restricted", auth.ViewProject, "Access to this project is restricted to"},
		{actor("worker").From("nonsense"), "restricted", auth.ViewProject, "Access to this project is restricted to"},
		{actor("worker").Anywhere(), "restricted", auth.ViewProject, ""},
		{actor("owner").From("10.2.2.3"), "restricted", auth.ViewProject, ""},
	} {
		err := c.who.CheckIn(store, c.project, c.right)
		if c.refusal == "" {
			require.NoError(t, err, "%s in %s: %s", c.who.User.Name, c.project, c.right)
			continue
		}
		require.ErrorContains(t, err, c.refusal, "%s in %s: %s", c.who.User.Name, c.project, c.right)
		want := fault.Forbidden
		if c.refusal == hidden {
			want = fault.NotFound
		}
		require.Equal(t, want, fault.CodeOf(err), "%s in %s: %s", c.who.User.Name, c.project, c.right)
	}
}

// TestActor_RightsAreThoseThatCheckGrants is what pages show and hide buttons by.
func TestActor_RightsAreThoseThatCheckGrants(t *testing.T) {
	store := projects(t)
	require.NoError(t, store.View(func(tx *state.Tx) error {
		for _, project := range []string{"plain", "archived", "upstream", "blocked", "restricted"} {
			p, _, err := tx.Project(project)
			require.NoError(t, err)
			for _, user := range []string{"owner", "worker", "guest", "viewer", "stranger", "root"} {
				u, _, err := tx.User(user)
				require.NoError(t, err)
				a := auth.Actor{User: u, API: true, Scope: state.ScopeOperate}
				role, err := tx.RoleOf(project, u.ID)
				require.NoError(t, err)
				if !a.Can(p, role, auth.FindProject) { // and sees no page of it
					continue
				}
				for right, can := range a.Rights(p, role) {
					require.Equal(t, can, a.Check(tx, project, right) == nil, "%s in %s: %s", user, project, right)
				}
			}
		}
		return nil
	}))
}

func TestActor_AdministersOnlyWithAllRights(t *testing.T) {
	root := auth.Actor{User: state.User{Active: true, Superuser: true}}
	require.NoError(t, root.CheckAdmin())
	require.NoError(t, auth.Operator().CheckAdmin())
	narrow, bound, user, gone := root, root, root, root
	narrow.Scope, bound.Project, user.User.Superuser, gone.User.Active = state.ScopeOperate, "p", false, false
	for _, a := range []auth.Actor{narrow, bound, user, gone, {}} {
		require.ErrorIs(t, a.CheckAdmin(), auth.ErrNotAdmin, "%+v", a)
	}
	require.False(t, bound.CanSite(auth.ListContainers), "a project's token is for that project only")
	require.True(t, narrow.CanSite(auth.ListContainers))
}
