package notices_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
	"kiosc/manager/external/mail"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/site"
)

// outbox keeps the confirmation emails.
type outbox []mail.Message

func (o *outbox) Send(_ context.Context, m mail.Message) error {
	*o = append(*o, m)
	return nil
}

func serviceConfig(mailer projects.Mailer) service.Config {
	return service.Config{Address: address, Site: service.Settings{Mail: mailer, LocalUsers: true}}
}

func withOutbox(t *testing.T) (*fixture, *outbox) {
	sent := new(outbox)
	f := &fixture{Site: managertest.New(t, serviceConfig(sent)), box: testbed.NewMailbox(t)}
	f.Fill()
	return f, sent
}

func TestAddress_CountsOnlyAfterConfirmation(t *testing.T) {
	f, sent := withOutbox(t)
	s, ctx := f.Service.Notices, t.Context()
	for _, wrong := range []string{"ana", "a@example.org, b@example.org", "a@example.org\r\nBcc: b@example.org"} {
		_, err := s.EnterAddress(ctx, f.actor("guest"), wrong)
		require.Equal(t, fault.Invalid, fault.CodeOf(err), wrong)
	}
	var codes []string
	for _, entered := range []string{"first@example.org", "Ana <ana@example.org>"} {
		_, err := s.EnterAddress(ctx, f.actor("guest"), entered)
		require.NoError(t, err)
		codes = append(codes, regexp.MustCompile(`(?m)^[A-Z2-7]{12}$`).FindString((*sent)[len(codes)].Text))
	}
	require.Equal(t, "ana@example.org", (*sent)[1].To)
	d, err := s.Delivery(f.actor("guest"))
	require.NoError(t, err)
	require.Empty(t, d.To)
	_, err = f.Service.People.Named(f.actor("owner"), "ana@example.org")
	require.Error(t, err)

	require.Error(t, s.ConfirmAddress(ctx, f.actor("guest"), codes[0]), "the code of another address")
	require.Error(t, s.ConfirmAddress(ctx, f.actor("owner"), codes[1]), "the code of another user")
	require.NoError(t, s.ConfirmAddress(ctx, f.actor("guest"), " "+strings.ToLower(codes[1])))
	require.Equal(t, "ana@example.org", f.actor("guest").User.Email)

	_, err = s.EnterAddress(ctx, f.actor("guest"), "")
	require.NoError(t, err)
	require.Error(t, s.ConfirmAddress(ctx, f.actor("guest"), codes[1]), "a used code")
	require.Empty(t, f.actor("guest").User.Email)
}

func TestAddress_CodesAreLimited(t *testing.T) {
	f, sent := withOutbox(t)
	var last error
	for i := range 6 {
		_, err := f.Service.Notices.EnterAddress(t.Context(), f.actor("guest"), "")
		require.NoError(t, err)
		_, last = f.Service.Notices.EnterAddress(t.Context(), f.actor("guest"), fmt.Sprint(i, "@example.org"))
	}
	require.Equal(t, fault.TooMany, fault.CodeOf(last))
	require.Len(t, *sent, 5)
}

func TestAddress_OfADirectoryCannotBeEntered(t *testing.T) {
	f, sent := withOutbox(t)
	f.Users["ana"] = "ana"
	f.Do(&state.IdentityTaken{ID: "ana", Outside: state.Outside{AuthType: state.AuthLDAP, Name: "ana"}})
	_, err := f.Service.Notices.EnterAddress(t.Context(), f.actor("ana"), "ana@example.org")
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	require.Empty(t, *sent)
}

func TestAddress_OfAnInvitationGetsNotificationsButIdentifiesNobody(t *testing.T) {
	f, _ := withOutbox(t)
	_, secret, err := f.Service.Projects.Invite(t.Context(), f.actor("owner"), f.Project,
		projects.InviteInput{Email: "ana@example.org", Role: state.Guest})
	require.NoError(t, err)
	_, err = f.Service.Projects.AcceptInviteAsNew(t.Context(), secret, client.AccountInput{Name: "ana"})
	require.NoError(t, err)
	ana, err := f.Service.People.Named(f.actor("owner"), "ana")
	require.NoError(t, err)
	require.Empty(t, ana.Email)

	f.Do(&state.TestNoticeGiven{User: ana.ID, At: time.Now().UTC()})
	f.concerns.Store(new([]site.Concern))
	f.lead()
	require.Equal(t, "ana@example.org", f.mail().To)
}
