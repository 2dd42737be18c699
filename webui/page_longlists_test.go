package webui_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// addLongLists creates 210 users, and as many projects in a new category and folders in the site's project.
func (s *testSite) addLongLists() (category string) {
	category = uuid.NewString()
	owner := s.Users["owner"]
	s.Do(&state.ProjectCreated{Owner: owner,
		Project: state.Project{ID: category, Title: "Lab", Type: state.TypeCategory}})
	var all []state.Command
	for i := range 210 {
		name := fmt.Sprintf("item%03d", i)
		all = append(all, &state.UserCreated{User: state.User{ID: uuid.NewString(), Name: name, Active: true}},
			&state.FolderAdded{Folder: state.Folder{ID: uuid.NewString(), Project: s.Project,
				Name: name, Owner: owner}},
			&state.ProjectCreated{Owner: owner, Project: state.Project{
				ID:          uuid.NewString(),
				Title:       name,
				Description: "classified",
				Type:        state.TypeProject,
				Parent:      category,
			}})
	}
	s.DoAll(all)
	return category
}

func TestLongLists_ArePaginatedAndFiltered(t *testing.T) {
	s := newSite(t)
	category := s.addLongLists()
	for _, path := range []string{"/", "/project/" + category, "/containers/create/", "/files/" + s.Project,
		"/kioscadmin/overview/users", "/kioscadmin/overview/quotas"} {
		body := func(query string) string {
			got := s.get("root", path+query)
			require.Equal(t, http.StatusOK, got.status, path+query)
			return got.body
		}
		for _, first := range []string{"", "?page=0", "?page=-1", "?page=x"} {
			page := body(first)
			require.Contains(t, page, "item000<", path+first)
			require.NotContains(t, page, "item209", path+first)
			require.Contains(t, page, `?page=2">Next`, path+first)
			require.Contains(t, page, `name="find"`, path+first)
		}
		for _, last := range []string{"?page=2", "?page=9223372036854775807", "?find=ITEM209", "?find=item209&page=2"} {
			page := body(last)
			require.Contains(t, page, "item209<", path+last)
			require.NotContains(t, page, "item000", path+last)
		}
		require.Contains(t, body("?find=absent"), "Nothing matches the filter.", path)
	}
	require.Contains(t, s.get("root", "/?page=2").body, `data-row="`+category, "rows keep their category")
	require.Contains(t, s.get("root", "/?page=2").body, `data-follow="/follow/?page=2"`)

	chooser := s.get("root", "/containers/create/?title=Atlas&page=2").body
	require.Contains(t, chooser, `href="/containers/create/?title=Atlas">Previous`)
	require.Contains(t, chooser, `<input type="hidden" name="title" value="Atlas">`)
	require.Contains(t, chooser, s.Project+`?title=Atlas"`)
}

func TestProjectFilter_IgnoresHiddenDescriptions(t *testing.T) {
	s := newSite(t)
	s.Do(&state.RoleAssigned{Project: s.addLongLists(), User: s.Users["outsider"], Role: state.Finder})
	rows := func(user, find string) int { return strings.Count(s.get(user, "/?find="+find).body, "data-row=") }
	require.Equal(t, 2, rows("owner", "classified+item007"))
	require.Equal(t, 2, rows("outsider", "item007"))
	require.Zero(t, rows("outsider", "classified"))
}
