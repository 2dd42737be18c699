package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/sharing"
)

func (a *API) registerLinks(api fiber.Router) {
	a.registerLinkExtension(api)
	a.registerPublicAccess(api)
	a.route(api, "/links/:container<guid>", containerMedia,
		methods{fiber.MethodGet: a.listLinks, fiber.MethodHead: a.listLinks, fiber.MethodPost: a.createLink}).
		get(about{
			summary: "List a container's share links",
			right:   auth.ShareApp,
			out:     []client.ShareLink{},
		}).
		post(about{
			summary: "Create a share link, which gives people without an account access to the app",
			right:   auth.ShareApp,
			in:      client.ShareLinkInput{},
			needs:   []string{"label", "days"},
			out:     client.ShareLink{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/links/:container<guid>/:link<guid>", containerMedia, methods{fiber.MethodDelete: a.revokeLink}).
		del(about{
			summary: "Revoke a share link and disconnect its visitors",
			right:   auth.ShareApp,
			status:  fiber.StatusNoContent,
		})
}

func linkOf(l sharing.LinkView) client.ShareLink {
	out := client.ShareLink{
		UUID:        l.ID,
		Container:   l.Container,
		Label:       l.Label,
		Review:      l.Review,
		Terms:       l.Terms,
		Issuer:      l.Issuer,
		Password:    l.PasswordHash != "",
		Visitors:    l.Visitors,
		MaxVisitors: l.MaxVisitors,
		DateCreated: timestamp(l.CreatedAt),
		DateExpire:  timestamp(l.ExpiresAt),
		Visits:      []client.DayVisits{},
	}
	for _, day := range l.Link.Visits {
		out.Visits = append(out.Visits, client.DayVisits{Date: day.Day, Visits: day.Visits})
	}
	out.DateUsed = timestampOrNull(l.UsedAt)
	return out
}

func (a *API) listLinks(c *fiber.Ctx, actor auth.Actor) error {
	links, err := a.service.Sharing.Links(actor, id(c, "container"))
	if err != nil {
		return err
	}
	out := []client.ShareLink{}
	for _, l := range links {
		out = append(out, linkOf(l))
	}
	return render(c, fiber.StatusOK, out)
}

func (a *API) createLink(c *fiber.Ctx, actor auth.Actor) error {
	in, err := read(c, func(in *input) sharing.LinkInput {
		l := bind[client.ShareLinkInput](in, "password", "terms")
		return sharing.LinkInput{
			Label:       l.Label,
			Review:      l.Review,
			Terms:       l.Terms,
			Days:        l.Days,
			MaxVisitors: valueOr(ifSet(l.MaxVisitors), sharing.DefaultLinkVisitors),
			Password:    l.Password,
		}
	}, "label", "days")
	if err != nil {
		return err
	}
	l, secret, err := a.service.Sharing.CreateLink(c.UserContext(), actor, id(c, "container"), in)
	if err != nil {
		return err
	}
	out := linkOf(sharing.LinkView{Link: l})
	out.Link = cmp.Or(a.opts.Site, c.BaseURL()) + sharing.LinkPath + secret
	return render(c, fiber.StatusCreated, out)
}

func (a *API) revokeLink(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Sharing.RevokeLink(c.UserContext(), actor, id(c, "container"), id(c, "link")))
}
