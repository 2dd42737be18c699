package webui_test

import (
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestMove_NeedsAPermissionInBothProjects(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	move := "/containers/move/" + id
	require.Contains(t, s.get("contributor", move).body, "at least a contributor in another project")

	other := uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users["outsider"],
		Project: state.Project{ID: other, Title: "Rats", Type: state.TypeProject}})
	assign := func(role state.Role) {
		s.Do(&state.RoleAssigned{Project: other, User: s.Users["contributor"], Role: role})
	}
	form := []string{"project", other}
	require.NotContains(t, s.get("contributor", move).body, other)
	require.Equal(t, http.StatusBadRequest, s.post("contributor", move, form...).status, "the project is not revealed")
	assign(state.Guest)
	require.Equal(t, http.StatusForbidden, s.post("contributor", move, form...).status)
	assign(state.Contributor)
	require.Contains(t, s.get("contributor", move).body, other)
	require.Equal(t, http.StatusFound, s.post("contributor", move, form...).status)

	require.Contains(t, s.get("contributor", "/project/"+other).body, "Atlas")
	require.NotContains(t, s.get("owner", "/containers/"+s.Project).body, "Atlas")
	require.Equal(t, http.StatusNotFound, s.get("guest", "/containers/detail/"+id).status)
	require.Contains(t, s.get("owner", "/timeline/"+s.Project).body, "to another project")
	require.Contains(t, s.get("contributor", "/timeline/"+other).body, "from another project")
}
