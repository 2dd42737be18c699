package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func TestProjectInvite(t *testing.T) {
	s := newSite(t)
	link, stderr, code := s.run("project", "invite", "Mice", "ben@example.org", "guest", "--message", "Welcome")
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "This site has no mail server. Send this link to ben@example.org.")
	require.Regexp(t, `\nben@example.org +guest +owner +20`, s.ok("project", "invitations", "Mice"))
	require.Contains(t, s.refused(1, "project", "invite", "Mice", "ben", "guest"), "valid email address")
	s.refused(1, "project", "invite", "Mice", "cy@example.org", "boss")

	invitee, err := client.New(client.Config{URL: s.addr, Token: s.Token(s.Users["outsider"], state.ScopeAll, "")})
	require.NoError(t, err)
	defer invitee.Close()
	_, err = invitee.AcceptInvite(t.Context(), client.AcceptInviteInput{Secret: link})
	require.NoError(t, err)
	require.Regexp(t, `\noutsider .* guest`, s.ok("member", "ls", "Mice"))

	s.ok("project", "invite", "Mice", "cy@example.org", "guest")
	s.as("guest")
	s.refused(1, "project", "invite", "Mice", "di@example.org", "guest")
	s.refused(1, "project", "uninvite", "Mice", "cy@example.org")

	s.overAdminSocket()
	s.ok("project", "uninvite", "Mice", "CY@example.org")
	require.Contains(t, s.refused(1, "project", "uninvite", "Mice", "cy@example.org"), "not found")
	s.ok("project", "invite", "Mice", "di@example.org", "viewer")
	s.ok("project", "uninvite", "Mice", s.only("project", "invitations", "Mice", "--quiet"))
	require.Equal(t, "[]\n", s.ok("project", "invitations", "Mice", "--json"))
}

func TestProjectInvite_ReportsDelivery(t *testing.T) {
	f := newFake(t)
	f.answer("GET /project/api/list", []client.Project{{UUID: "p1", FullTitle: "Mice"}})
	f.answer("POST /project/api/invites/create/p1", client.Invite{Email: "ben@example.org", Sent: true},
		client.Invite{Email: "ben@example.org", Problem: "Refused.", Link: "link"})
	stdout, stderr := f.ok("project", "invite", "Mice", "ben@example.org", "guest")
	require.Empty(t, stdout)
	require.Contains(t, stderr, "was emailed to ben@example.org")
	stdout, stderr = f.ok("project", "invite", "Mice", "ben@example.org", "guest")
	require.Equal(t, "link\n", stdout)
	require.Contains(t, stderr, "Refused. Send this link")
}
