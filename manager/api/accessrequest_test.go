package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func TestAccessRequests_ListAndApprove(t *testing.T) {
	s := newSite(t)
	app := s.Container("Atlas")
	err := s.Service.Apps.RequestAccess(t.Context(), actor(s, "outsider"), apps.AccessTarget{App: app}, "Hi")
	require.NoError(t, err)
	var pending []client.AccessRequest
	s.as("owner").do(200, "GET", "/project/api/access-requests/list/"+s.Project, "", &pending)
	require.Len(t, pending, 1)
	require.Equal(t, []string{"outsider", app, "Hi"},
		[]string{pending[0].Username, *pending[0].Container, pending[0].Message})

	request := s.Project + "/" + pending[0].User
	for _, role := range []string{"project owner", "project viewer", "boss"} {
		s.as("owner").do(400, "POST", "/project/api/access-requests/approve/"+request, `{"role":"`+role+`"}`, nil)
	}
	s.as("owner").do(200, "POST", "/project/api/access-requests/approve/"+request, "", nil)
	s.as("owner").do(409, "POST", "/project/api/access-requests/decline/"+request, "", nil)
	s.as("outsider").do(200, "GET", "/containers/api/detail/"+app, "", nil)
}
