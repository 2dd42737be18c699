package manager_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/rsconnect"
	"kiosc/manager/service/people"
)

func TestServerURL_LeadsToThePageThatShowsIt(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	b := newBrowser(t, n)
	b.openID(p, "/tokens/", "ana@EXAMPLE")
	project := uuid.NewString()
	require.NoError(t, n.m.Propose(t.Context(), &state.ProjectCreated{
		Owner:   n.actor("ana@EXAMPLE").User.ID,
		Project: state.Project{ID: project, Title: "Mice", Type: state.TypeProject},
	}))

	server := siteURL + rsconnect.Prefix + project
	for _, url := range []string{server, server + "/"} {
		got, body := b.send("GET", b.led(url), nil)
		require.Equal(t, 200, got.StatusCode)
		require.Contains(t, body, `<details class="more clients" open>`)
		require.Contains(t, body, `id="server-url" value="`+server+`"`)
	}
}
