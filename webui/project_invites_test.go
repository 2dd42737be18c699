package webui_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/external/mail"
	"kiosc/manager/service"
	"kiosc/manager/service/projects"
)

// outbox takes mails.
type outbox struct{ mail.Message }

func (o *outbox) Send(_ context.Context, message mail.Message) error {
	o.Message = message
	return nil
}

func TestInvitesByMail(t *testing.T) {
	box := &outbox{}
	s := newSiteWith(t, service.Config{Site: service.Settings{Mail: box}})
	got := s.post("owner", "/project/invites/create/"+s.Project, "email", "x@example.org", "role", string(state.Guest),
		"message", "Come in!")
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.Contains(t, got.body, "was sent to")
	require.NotContains(t, got.body, projects.InvitePath, "what was sent isn't shown")
	require.Equal(t, []string{"x@example.org", "Invitation to Mice"}, []string{box.To, box.Subject})
	require.Contains(t, box.Text, "Come in!")
	link := regexp.MustCompile(`http://[^ ]*(` + projects.InvitePath + `\S+)`).FindStringSubmatch(box.Text)
	require.NotNil(t, link, box.Text)
	require.Equal(t, http.StatusFound, s.post("outsider", link[1]).status)
	require.Equal(t, http.StatusOK, s.get("outsider", "/containers/"+s.Project).status, "who was invited is in")
}

func TestInvitesWithoutTheMailServer(t *testing.T) {
	mailer, err := mail.New(mail.Config{URL: "smtp://" + testbed.FreeAddr(t), Sender: "kiosc@example.org"})
	require.NoError(t, err)
	s := newSiteWith(t, service.Config{Site: service.Settings{Mail: mailer}})
	got := s.post("owner", "/project/invites/create/"+s.Project, "email", "x@example.org", "role", string(state.Guest))
	require.Equal(t, http.StatusOK, got.status, got.body)
	require.Contains(t, got.body, "The mail server did not accept the email.")
	link := regexp.MustCompile(projects.InvitePath + `[^"<]+`).FindString(got.body)
	require.NotEmpty(t, link, "the invite isn't lost")
	require.Equal(t, http.StatusOK, s.get("", link).status)
}

func TestGermanEmail_KeepsUserValues(t *testing.T) {
	box := &outbox{}
	s := newSiteWith(t, service.Config{Site: service.Settings{Mail: box}})
	require.Equal(t, http.StatusFound, s.post("owner", "/account/language", "language", "de").status)
	for i, title := range []string{"2.5 h", "Apps", "running", "100%s"} {
		s.Do(&state.ProjectChanged{ID: s.Project, Title: &title})
		got := s.post("owner", "/project/invites/create/"+s.Project, "email", fmt.Sprint(i, "@example.org"),
			"role", string(state.Guest), "message", "Cancel")
		require.Equal(t, http.StatusOK, got.status, got.body)
		require.Equal(t, "Einladung zu "+title, box.Subject)
		for _, part := range []string{title, "Gast", "\nCancel\n"} {
			require.Contains(t, box.Text, part)
		}
	}
}
