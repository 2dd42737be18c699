package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

func (a *API) registerPublicAccess(api fiber.Router) {
	a.route(api, "/public/:container<guid>", containerMedia, methods{
		fiber.MethodGet:    a.getPublicAccess,
		fiber.MethodPut:    a.makePublic,
		fiber.MethodDelete: a.makePrivate,
	}).
		get(about{
			summary: "Show whether a published version is public",
			right:   auth.ViewContainer,
			out:     client.PublicAccess{},
		}).
		put(about{
			summary: "Make a published version public; different limits disconnect its visitors",
			right:   auth.MakePublic,
			in:      client.PublicAccessInput{},
			out:     client.PublicAccess{},
		}).
		del(about{
			summary: "Make a published version private and disconnect its public visitors",
			right:   auth.MakePublic,
			status:  fiber.StatusNoContent,
		})
	a.route(api, "/public-versions", containerMedia, methods{fiber.MethodGet: a.listPublicVersions}).
		get(about{
			summary: "List the site's public versions",
			right:   auth.Administer,
			out:     []client.PublicAccess{},
		})
}

func (a *API) asPublicAccess(c *fiber.Ctx, p *sharing.Public) client.PublicAccess {
	return client.PublicAccess{
		Version:      p.Container,
		Title:        p.Title,
		Project:      p.Project,
		ProjectTitle: p.ProjectTitle,
		URL:          a.site(c) + versions.Path(p.Container),
		Public:       p.Public,
		Allowed:      a.service.Sharing.AllowsPublic(),
		Visitors:     p.Visitors,
		MaxVisitors:  p.MaxVisitors,
		Terms:        p.Terms,
		Issuer:       p.Issuer,
		DatePublic:   timestampOrNull(p.CreatedAt),
	}
}

func (a *API) getPublicAccess(c *fiber.Ctx, actor auth.Actor) error {
	p, err := a.service.Sharing.Public(actor, id(c, "container"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, a.asPublicAccess(c, &p))
}

func (a *API) makePublic(c *fiber.Ctx, actor auth.Actor) error {
	in, err := read(c, func(in *input) sharing.PublicInput {
		limits := bind[client.PublicAccessInput](in, "terms")
		return sharing.PublicInput{
			MaxVisitors: valueOr(ifSet(limits.MaxVisitors), sharing.DefaultLinkVisitors),
			Terms:       limits.Terms,
		}
	})
	if err != nil {
		return err
	}
	p, err := a.service.Sharing.MakePublic(c.UserContext(), actor, id(c, "container"), in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, a.asPublicAccess(c, &p))
}

func (a *API) makePrivate(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Sharing.MakePrivate(c.UserContext(), actor, id(c, "container")))
}

func (a *API) listPublicVersions(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Sharing.AllPublic(actor)
	if err != nil {
		return err
	}
	out := []client.PublicAccess{}
	for i := range all {
		out = append(out, a.asPublicAccess(c, &all[i]))
	}
	return render(c, fiber.StatusOK, out)
}
