package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
)

func (a *API) registerInvites(api fiber.Router) {
	a.route(api, "/invites/list/:project<guid>", projectMedia, reading(a.listInvites)).
		get(about{
			summary: "List a project's pending invitations",
			right:   auth.Invite,
			query:   []query{pageQuery},
			out:     listOf[client.Invite](),
		})
	a.route(api, "/invites/create/:project<guid>", projectMedia, methods{fiber.MethodPost: a.createInvite}).
		post(about{
			summary: "Invite a person to a project",
			right:   auth.Invite,
			in:      client.InviteInput{},
			needs:   []string{"email", "role"},
			out:     client.Invite{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/invites/retrieve/:invite<guid>", projectMedia, reading(a.showInvite)).
		get(about{summary: "Show a pending invitation", right: auth.Invite, out: client.Invite{}})
	a.route(api, "/invites/revoke/:invite<guid>", projectMedia, methods{fiber.MethodPost: a.revokeInvite}).
		post(about{summary: "Revoke an invitation", right: auth.Invite, out: client.Message{}})
	a.route(api, "/invites/resend/:invite<guid>", projectMedia, methods{fiber.MethodPost: a.resendInvite}).
		post(about{summary: "Reissue an invitation with a new link and expiration date",
			right: auth.Invite, out: client.Invite{}})
}

func inviteOf(i state.Invite) client.Invite {
	return client.Invite{
		Email:       i.Email,
		Project:     i.Project,
		Role:        string(i.Role),
		Issuer:      i.Issuer,
		DateCreated: timestamp(i.CreatedAt),
		DateExpire:  timestamp(i.ExpiresAt),
		Message:     i.Message,
		UUID:        i.ID,
	}
}

func (a *API) listInvites(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	invites, err := a.service.Projects.Invites(actor, project)
	if err != nil {
		return err
	}
	return list(c, invites, func(i state.Invite) (client.Invite, error) { return inviteOf(i), nil })
}

func (a *API) createInvite(c *fiber.Ctx, actor auth.Actor) error {
	in, err := strictBody[client.InviteInput](c, "email", "role")
	if err != nil {
		return err
	}
	invite := projects.InviteInput{Email: in.Email, Role: state.Role(in.Role), Message: valueOr(in.Message, "")}
	made, secret, err := a.service.Projects.Invite(c.UserContext(), actor, id(c, "project"), invite)
	if err != nil {
		return err
	}
	return a.renderInvite(c, actor, fiber.StatusCreated, made, secret)
}

// renderInvite sends the link of an invite, or answers with it.
func (a *API) renderInvite(c *fiber.Ctx, actor auth.Actor, status int, i state.Invite, secret string) (err error) {
	out := inviteOf(i)
	link := cmp.Or(a.opts.Site, c.BaseURL()) + projects.InvitePath + secret
	sent, problem, err := a.service.Projects.MailInvite(c.UserContext(), actor, i, link)
	if err != nil {
		return err
	}
	out.Sent, out.Problem = sent, problem.String()
	if !out.Sent {
		out.Link = link
	}
	return render(c, status, out)
}

// invite is the one in the address.
func (a *API) invite(c *fiber.Ctx, actor auth.Actor) (i state.Invite, err error) {
	return a.service.Projects.InviteByID(actor, id(c, "invite"))
}

func (a *API) showInvite(c *fiber.Ctx, actor auth.Actor) error {
	i, err := a.invite(c, actor)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, inviteOf(i))
}

func (a *API) revokeInvite(c *fiber.Ctx, actor auth.Actor) error {
	i, err := a.invite(c, actor)
	if err != nil {
		return err
	}
	if err := a.service.Projects.RevokeInvite(c.UserContext(), actor, i.ID); err != nil {
		return err
	}
	return message(c, fiber.StatusOK, "Invite revoked")
}

func (a *API) resendInvite(c *fiber.Ctx, actor auth.Actor) error {
	i, err := a.invite(c, actor)
	if err != nil {
		return err
	}
	made, secret, err := a.service.Projects.ResendInvite(c.UserContext(), actor, i.ID)
	if err != nil {
		return err
	}
	return a.renderInvite(c, actor, fiber.StatusOK, made, secret)
}
