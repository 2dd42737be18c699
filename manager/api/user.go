package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

func (a *API) registerUsers(api fiber.Router) {
	a.route(api, "/users/list", projectMedia, reading(a.listUsers)).
		get(about{
			summary: "List the active users",
			right:   auth.ListContainers,
			query:   []query{pageQuery},
			out:     listOf[client.User](),
		})
	a.route(api, "/users/current", projectMedia, reading(a.showSelf)).
		get(about{summary: "Show the current user", out: client.CurrentUser{}})
	a.route(api, "/users/:user<guid>", projectMedia, reading(a.showUser)).
		get(about{summary: "Show an active user", right: auth.ListContainers, out: client.User{}})
}

func userOf(u people.FoundUser) (client.User, error) {
	return client.User{
		Username:  u.Name,
		Name:      u.FullName,
		Email:     u.Email,
		Emails:    append([]string{}, u.AdditionalEmails...),
		Superuser: u.Superuser,
		AuthType:  string(u.AuthType),
		UUID:      u.ID,
	}, nil
}

func (a *API) listUsers(c *fiber.Ctx, actor auth.Actor) error {
	users, err := a.service.People.Find(actor)
	if err != nil {
		return err
	}
	p := pagingOf(c)
	var part []people.FoundUser
	for i, end := p.bounds(users.Len()); i < end; i++ {
		part = append(part, users.At(i))
	}
	return sendPart(p, part, userOf)
}

func (a *API) showSelf(c *fiber.Ctx, actor auth.Actor) error {
	out := client.CurrentUser{SiteURL: cmp.Or(a.opts.Site, c.BaseURL())}
	out.User, _ = userOf(people.Found(actor.User))
	if actor.API {
		out.Token = &client.TokenLimits{Scope: string(cmp.Or(actor.Scope, state.ScopeAll)), Project: actor.Project}
		if !actor.TokenExpiry.IsZero() {
			out.Token.ExpiresAt = &actor.TokenExpiry
		}
	}
	return render(c, fiber.StatusOK, out)
}

func (a *API) showUser(c *fiber.Ctx, actor auth.Actor) error {
	u, err := a.service.People.FindByID(actor, id(c, "user"))
	if err != nil {
		return err
	}
	out, _ := userOf(u)
	return render(c, fiber.StatusOK, out)
}
