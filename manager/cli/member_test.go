package cli_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestMembers(t *testing.T) {
	s := newSite(t)
	members := func(rows string) string {
		return "USER         NAME  EMAIL  ROLE         NOTES\n" + rows
	}
	const others = "contributor  -     -      contributor  -\n"
	require.Equal(t, members("owner        -     -      owner        -\n"+others+
		"guest        -     -      guest        -\n"), s.ok("member", "ls", "Mice"))
	require.Contains(t, s.ok("member", "add", "Mice", "outsider", "viewer"),
		"outsider     -     -      viewer       -\n")
	require.Contains(t, s.ok("member", "update", "Mice", "outsider", "project guest"),
		"outsider     -     -      guest        -\n")
	require.Empty(t, s.ok("member", "rm", "Mice", "outsider"))
	require.Contains(t, s.refused(1, "member", "rm", "Mice", "outsider"), "outsider is not a member of Mice")
	require.Contains(t, s.refused(1, "member", "add", "Mice", "nobody", "guest"),
		`user "nobody" not found or deactivated`)
	require.Contains(t, s.refused(1, "member", "add", "Mice", "outsider", "king"), "role")
	require.Contains(t, s.refused(1, "member", "add", "Mice", "guest", "viewer"),
		"The user already has a role in this project")

	require.Equal(t, members("guest        -     -      owner        -\nowner        -     -      delegate     "+
		"-\n"+others),
		s.ok("member", "update", "Mice", "guest", "owner", "--old-owner", "delegate"))
}

func TestInheritedMembers(t *testing.T) {
	s := newSite(t)
	lab, rats := uuid.NewString(), uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: lab, Title: "Lab", Type: state.TypeCategory},
	})
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: rats, Title: "Rats", Type: state.TypeProject, Parent: lab},
	})
	s.ok("member", "add", "Lab", "guest", "contributor")
	require.Contains(t, s.ok("member", "ls", "Rats"), "guest  -     -      contributor  from a category\n")
	require.Contains(t, s.refused(1, "member", "rm", "Rats", "guest"),
		"the role of guest is inherited from a category; change it there")
	require.Contains(t, s.ok("member", "ls", "Rats", "--json"), `"inherited_from": "`+lab+`"`)
}
