package projects

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/mail"
	"kiosc/manager/locale"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// DefaultInviteLife is SODAR's.
const DefaultInviteLife = 14 * 24 * time.Hour

// InvitePath is where an invite's link leads, before its secret.
const InvitePath = "/project/invites/accept/"

// InviteInput is what people enter for an invite.
type InviteInput struct {
	Email   string
	Role    state.Role
	Message string
}

// Invite makes an invite and returns the secret of its link, which can't be had again.
func (s *Service) Invite(ctx context.Context, a auth.Actor, project string,
	in InviteInput) (i state.Invite, secret string, err error) {
	return s.invite(ctx, a, project, state.Invite{
		ID:      uuid.NewString(),
		Role:    in.Role,
		Email:   strings.TrimSpace(in.Email),
		Message: in.Message,
	},
		"invite_create", msg.New("invite a user to {project} as %s", msg.Enum(in.Role)))
}

// ResendInvite gives an invite a new link and a new end; the old link no longer counts.
func (s *Service) ResendInvite(ctx context.Context, a auth.Actor,
	id string) (i state.Invite, secret string, err error) {
	old, err := s.InviteByID(a, id)
	if err != nil {
		return i, "", err
	}
	return s.invite(ctx, a, old.Project, old, "invite_resend", "renew an invitation to {project}")
}

func (s *Service) invite(ctx context.Context, a auth.Actor, project string, i state.Invite, name string,
	description msg.Text) (state.Invite, string, error) {
	p, err := s.projectFor(a, project, auth.Invite)
	if err == nil && i.Role == state.Delegate {
		_, err = s.projectFor(a, project, auth.UpdateDelegates)
	}
	if err != nil {
		return i, "", err
	}
	if address, err := notation.Email(i.Email); err == nil {
		i.Email = address
	} else if err == notation.ErrSeveralEmails {
		return i, "", fault.Field("email", msg.OfError(err))
	}
	if i.Email != "" && mail.CheckAddress(i.Email) != nil {
		return i, "", fault.Field("email", "Enter a valid email address, such as ana@example.org.")
	}
	secret, hash := auth.NewSecret("")
	i.Project, i.Hash, i.Issuer, i.CreatedAt = project, hash, a.User.Name, timeline.Now()
	i.SignUp = s.vouches(a) // also of a renewal, whose link goes to whoever renews it
	i.ExpiresAt = i.CreatedAt.Add(cmp.Or(s.cfg.InviteLife(), DefaultInviteLife))
	e := projectEvent(a, p, name, description)
	e.Extra, e.Classified = map[string]string{"email": i.Email, "role": string(i.Role)}, true
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.InviteCreated{
		Invite:        i,
		DelegateLimit: s.cfg.DelegateLimit(),
	}, e)
	return i, secret, err
}

// Mailer sends mails. Its methods end within ctx, or some seconds, and may be called by many goroutines.
type Mailer interface {
	Send(ctx context.Context, message mail.Message) error
}

// MailInvite sends an invite's link to the invited, where the site has a mail server. Where that fails, problem says so
// to people, who then have to send the link themselves.
func (s *Service) MailInvite(ctx context.Context, a auth.Actor, i state.Invite,
	link string) (sent bool, problem msg.Text, err error) {
	p, err := s.projectFor(a, i.Project, auth.Invite)
	if err != nil || s.cfg.Mail == nil {
		return false, "", err
	}
	in := locale.Choose(a.User.Language, "")
	if err := s.cfg.Mail.Send(ctx, mail.Message{
		To:      i.Email,
		Subject: in.Text(msg.New("Invitation to %s", p.Title)),
		Text:    inviteText(in, a, p, i, link, s.AllowsSignUp(i)),
	}); err != nil {
		s.cfg.Logger.Warn("the link of an invite was not sent", "project", p.ID, "error", err)
		return false, "The mail server did not accept the email.", nil
	}
	return true, "", nil
}

// inviteText is the mail in the language of who invites: nobody knows that of the invited.
func inviteText(in locale.Language, a auth.Actor, p state.Project, i state.Invite, link string, signUp bool) string {
	until := msg.Time(i.ExpiresAt.UTC(), "2006-01-02 15:04")
	text := in.Text(msg.New(`%s invited you to join "%s" on Kiosc with the role %s.`, cmp.Or(a.User.FullName, a.User.Name),
		p.Title, msg.Enum(i.Role))) + "\n\n" +
		in.Text(msg.New("Open this link to accept. It can be used once and expires on %s UTC:", until)) + "\n\n" + link + "\n"
	if signUp {
		text += "\n" + in.Text("If you have no account yet, you can create one there.") + "\n"
	} else {
		text += "\n" + in.Text("You need to log in to accept. If you cannot, ask the sender for an account.") + "\n"
	}
	if i.Message != "" {
		text += "\n" + i.Message + "\n"
	}
	return text + "\n" + in.Text("If you did not expect this invitation, you can ignore this email.") + "\n"
}

// Invites lists a project's open invites, the newest first.
func (s *Service) Invites(a auth.Actor, project string) (open []state.Invite, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.Invite); err != nil {
			return err
		}
		invites, err := tx.InvitesOf(project)
		for _, i := range invites {
			if i.ExpiresAt.After(time.Now()) {
				open = append(open, i)
			}
		}
		return err
	})
	return open, err
}

var errNoInvite = fault.New(fault.NotFound, "The invitation does not exist, or you do not have access to it.")

// InviteByID returns an open invite to a project to which the actor may invite.
func (s *Service) InviteByID(a auth.Actor, id string) (i state.Invite, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		var ok bool
		if i, ok, err = tx.InviteByID(id); err != nil {
			return err
		}
		if !ok || !i.ExpiresAt.After(time.Now()) || a.Check(tx, i.Project, auth.Invite) != nil {
			return errNoInvite
		}
		return nil
	})
	return i, err
}

// RevokeInvite makes an invite's link worthless.
func (s *Service) RevokeInvite(ctx context.Context, a auth.Actor, id string) error {
	i, err := s.InviteByID(a, id)
	if err != nil {
		return err
	}
	p, err := s.projectFor(a, i.Project, auth.Invite)
	if err != nil {
		return err
	}
	e := projectEvent(a, p, "invite_revoke", "revoke an invitation to {project}")
	e.Extra, e.Classified = map[string]string{"email": i.Email}, true
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.InviteRevoked{Project: i.Project, ID: id}, e)
	return err
}

// InviteView is what somebody with an invite's link may know of it.
type InviteView struct {
	state.Invite
	ProjectTitle string
}

// FindInvite returns the invite of a link's secret.
func (s *Service) FindInvite(secret string) (v InviteView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		i, ok, err := tx.Invite(auth.HashSecret(notation.LinkSecret(secret)))
		if err != nil {
			return err
		}
		if !ok || !i.ExpiresAt.After(time.Now()) {
			return fault.New(fault.NotFound, "This invitation has expired, was revoked or has already been used. "+
				"Ask the sender for a new one.")
		}
		title, err := tx.FullTitle(i.Project)
		v = InviteView{i, title}
		return err
	})
	return v, err
}

// AcceptInvite gives the actor the role of an invite, and uses it up.
func (s *Service) AcceptInvite(ctx context.Context, a auth.Actor, secret string) (state.Invite, error) {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return state.Invite{}, err
	}
	return s.accept(ctx, a, secret, nil)
}

// AcceptInviteAsNew makes an account with a password for somebody who has none, and gives it the role of an invite.
func (s *Service) AcceptInviteAsNew(ctx context.Context, secret string, in client.AccountInput) (state.Invite, error) {
	invite, err := s.FindInvite(secret)
	if err != nil {
		return state.Invite{}, err
	}
	if !s.AllowsSignUp(invite.Invite) {
		return state.Invite{}, fault.New(fault.Forbidden, "You cannot create an account with this invitation. Log in "+
			"with an existing account, or ask an administrator to create one.")
	}
	in.Superuser, in.Active, in.Email = nil, nil, nil
	// Any other inviter could open the link and take somebody else's address, so the state keeps that as unconfirmed.
	if invite.SignUp {
		in.Email = &invite.Email
	}
	user, _, err := people.NewUser(in)
	if err != nil {
		return state.Invite{}, err
	}
	return s.accept(ctx, auth.Actor{User: user}, secret, &user)
}

func (s *Service) accept(ctx context.Context, a auth.Actor, secret string,
	made *state.User) (i state.Invite, err error) {
	view, err := s.FindInvite(secret)
	if err != nil {
		return i, err
	}
	var p state.Project
	err = s.store.View(func(tx *state.Tx) error {
		p, _, err = tx.Project(view.Project)
		return err
	})
	if err != nil {
		return i, err
	}
	e := projectEvent(a, p, "invite_accept", "{user} accepts an invitation to {project}", timeline.UserObject(a.User))
	return timeline.Act[state.Invite](ctx, s.cfg.Timeline, &state.InviteAccepted{
		Hash:          view.Hash,
		User:          a.User.ID,
		Assignment:    uuid.NewString(),
		DelegateLimit: s.cfg.DelegateLimit(),
		At:            timeline.Now(),
		NewUser:       made,
	}, e)
}
