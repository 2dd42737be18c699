package api

import (
	"path"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/locale"
	"kiosc/manager/service/people"
)

// registerSelfService adds the routes with which users manage their own account. It must precede the groups of
// projects, notifications and containers, which end in a catch-all route.
func (a *API) registerSelfService(app *fiber.App) {
	a.registerOwnTokens(app.Group("/tokens/api"))
	a.registerOwnAccount(app.Group("/account/api"))
	a.route(app, "/project/api/invites/accept", projectMedia, methods{fiber.MethodPost: answer(a.acceptInvite)}).
		post(about{
			summary: "Accept an invitation",
			right:   auth.ManageAccount,
			in:      client.AcceptInviteInput{},
			needs:   []string{"secret"},
			out:     client.AcceptedInvite{},
			also:    map[int]string{fiber.StatusNotFound: "This invitation is no longer valid. Ask for a new one."},
		})
	a.route(app, "/notices/api/announcements", noticesMedia, reading(answer(a.listOwnAnnouncements))).
		get(about{
			summary: "List the announcements that you have not dismissed",
			out:     []client.OwnAnnouncement{},
		})
	a.route(app, "/notices/api/dismiss/:announcement<guid>", noticesMedia, methods{fiber.MethodPost: a.dismiss}).
		post(about{summary: "Dismiss an announcement", right: auth.UpdateNotices, status: fiber.StatusNoContent})
	a.route(app, "/containers/api/own/:container<guid>/restart", containerMedia, a.actOnOwn(state.Restart)).
		post(about{summary: "Restart your instance of an app", right: auth.ProxyContainer,
			status: fiber.StatusNoContent})
	a.route(app, "/containers/api/own/:container<guid>/delete", containerMedia, a.actOnOwn(state.Delete)).
		post(about{summary: "Delete your instance of an app", right: auth.ProxyContainer,
			status: fiber.StatusNoContent})
}

func (a *API) registerOwnTokens(api fiber.Router) {
	a.route(api, "/list", tokensMedia, reading(answer(a.listOwnTokens))).
		get(about{summary: "List your API tokens", right: auth.ManageTokens, out: []client.Token{}})
	a.route(api, "/create", tokensMedia, methods{fiber.MethodPost: a.createOwnToken}).
		post(about{
			summary: "Create an API token that expires no later than the calling token",
			right:   auth.ManageTokens,
			in:      client.TokenInput{},
			out:     client.CreatedToken{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/delete/:token<guid>", tokensMedia, methods{fiber.MethodDelete: a.deleteOwnToken}).
		del(about{summary: "Revoke one of your API tokens", right: auth.ManageTokens, status: fiber.StatusNoContent})
}

func (a *API) registerOwnAccount(api fiber.Router) {
	a.route(api, "/password", anyMedia, methods{fiber.MethodPost: a.changePassword}).
		post(about{
			summary: "Change your password and log out of your other sessions",
			right:   auth.ManageAccount,
			in:      client.PasswordInput{},
			needs:   []string{"old_password", "new_password"},
			status:  fiber.StatusNoContent,
		})
	language := reading(answer(a.showLanguage))
	language[fiber.MethodPut] = answer(a.setLanguage)
	a.route(api, "/language", anyMedia, language).
		get(about{summary: "Show your language", out: client.Language{}}).
		put(about{
			summary: "Set your language",
			right:   auth.ManageAccount,
			in:      client.Language{},
			needs:   []string{"language"},
			out:     client.Language{},
		})
	a.route(api, "/sessions", anyMedia, reading(answer(a.listSessions))).
		get(about{summary: "List your browser sessions", right: auth.ManageAccount, out: []client.Session{}})
	a.route(api, "/sessions/:session<guid>", anyMedia, methods{fiber.MethodDelete: a.endSession}).
		del(about{summary: "Log out of one of your sessions", right: auth.ManageAccount, status: fiber.StatusNoContent})
	a.route(api, "/logout-everywhere", anyMedia, methods{fiber.MethodPost: a.endOtherSessions}).
		post(about{summary: "Log out of your other sessions", right: auth.ManageAccount, status: fiber.StatusNoContent})
	api.All("/*", notFound)
}

func (a *API) listOwnTokens(_ *fiber.Ctx, actor auth.Actor) (out []client.Token, err error) {
	tokens, err := a.service.People.Tokens(actor)
	for _, t := range tokens {
		out = append(out, people.DescribeToken(t))
	}
	return some(out, err)
}

func (a *API) createOwnToken(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.TokenInput](c)
	if err != nil {
		return err
	}
	secret, token, err := a.service.People.CreateToken(c.UserContext(), actor,
		people.TokenInput{Name: in.Name, Life: seconds(in.TTL), Scope: state.Scope(in.Scope), Project: in.Project})
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, client.CreatedToken{Token: people.DescribeToken(token), Secret: secret})
}

func (a *API) deleteOwnToken(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.People.DeleteToken(c.UserContext(), actor, id(c, "token")))
}

// currentSession returns the secret of the session that authenticated the request, or "" if a token did.
func (a *API) currentSession(c *fiber.Ctx, actor auth.Actor) string {
	if actor.API {
		return ""
	}
	return c.Cookies(a.opts.SessionCookie)
}

func (a *API) changePassword(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.PasswordInput](c, "old_password", "new_password")
	if err != nil {
		return err
	}
	return gone(c, a.service.People.ChangePassword(c.UserContext(), actor, a.currentSession(c, actor),
		c.Get(fiber.HeaderXForwardedFor), in.OldPassword, in.NewPassword))
}

func (a *API) showLanguage(_ *fiber.Ctx, actor auth.Actor) (client.Language, error) {
	return client.Language{Language: actor.User.Language}, nil
}

func (a *API) setLanguage(c *fiber.Ctx, actor auth.Actor) (client.Language, error) {
	in, err := body[client.Language](c, "language")
	if err != nil {
		return in, err
	}
	return in, a.service.People.SetLanguage(c.UserContext(), actor, locale.Language(in.Language))
}

func (a *API) listSessions(c *fiber.Ctx, actor auth.Actor) (out []client.Session, err error) {
	sessions, err := a.service.People.Sessions(actor, a.currentSession(c, actor))
	for _, s := range sessions {
		out = append(out, client.Session{
			ID:        s.ID,
			CreatedAt: s.CreatedAt,
			UsedAt:    s.UsedAt,
			ExpiresAt: s.ExpiresAt,
			Current:   s.Current,
		})
	}
	return some(out, err)
}

func (a *API) endSession(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.People.EndSession(c.UserContext(), actor, id(c, "session")))
}

func (a *API) endOtherSessions(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.People.LogOutElsewhere(c.UserContext(), actor, a.currentSession(c, actor)))
}

func (a *API) acceptInvite(c *fiber.Ctx, actor auth.Actor) (out client.AcceptedInvite, err error) {
	in, err := body[client.AcceptInviteInput](c, "secret")
	if err != nil {
		return out, err
	}
	invite, err := a.service.Projects.AcceptInvite(c.UserContext(), actor, path.Base(strings.TrimSpace(in.Secret)))
	return client.AcceptedInvite{Project: invite.Project, Role: string(invite.Role)}, err
}

func (a *API) listOwnAnnouncements(_ *fiber.Ctx, actor auth.Actor) (out []client.OwnAnnouncement, err error) {
	announcements, err := a.service.Notices.Announced(actor)
	for _, one := range announcements {
		out = append(out, client.OwnAnnouncement{ID: one.ID, Message: one.Message})
	}
	return some(out, err)
}

func (a *API) dismiss(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Notices.Dismiss(c.UserContext(), actor, id(c, "announcement")))
}

func (a *API) actOnOwn(action state.Action) methods {
	return methods{fiber.MethodPost: func(c *fiber.Ctx, actor auth.Actor) error {
		return gone(c, a.service.Apps.ActOnOwn(c.UserContext(), actor, id(c, "container"), action))
	}}
}
