package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

var noticesMedia = media{"application/vnd.bihealth.kiosc-server.notices+json", []string{"1.0"}}

// registerNotices adds the addresses of the caller's own notices.
func (a *API) registerNotices(app *fiber.App) {
	api := app.Group("/notices/api")
	a.route(api, "/list", noticesMedia, reading(answer(a.listNotices))).
		get(about{
			summary: "List your notifications, newest first",
			right:   auth.ViewNotices,
			out:     []client.Notification{},
		})
	a.route(api, "/read", noticesMedia, methods{fiber.MethodPost: answer(a.readNotices)}).
		post(about{
			summary: "Mark notifications as read and return the updated list",
			right:   auth.UpdateNotices,
			in:      client.MarkReadInput{},
			needs:   []string{"notices"},
			out:     []client.Notification{},
		})
	for path, of := range map[string]string{"/mails": "all projects", "/mails/:project<guid>": "a project"} {
		a.route(api, path, noticesMedia,
			methods{fiber.MethodGet: answer(a.showMails), fiber.MethodPut: answer(a.setMails)}).
			get(about{
				summary: "Show your email preference for " + of,
				right:   auth.ViewNotices,
				out:     client.EmailPreference{},
			}).
			put(about{
				summary: "Set your email preference for " + of,
				right:   auth.UpdateNotices,
				in:      client.EmailPreference{},
				needs:   []string{"mails"},
				out:     client.EmailPreference{},
			})
	}
	api.All("/*", notFound)
}

func (a *API) listNotices(_ *fiber.Ctx, actor auth.Actor) (out []client.Notification, err error) {
	all, err := a.service.Notices.List(actor)
	for _, n := range all {
		out = append(out, client.Notification{
			ID:        n.ID,
			Kind:      string(n.Kind),
			At:        n.At,
			Title:     n.Title,
			Text:      n.Text,
			URL:       n.URL,
			Project:   n.Project,
			Container: n.Container,
			Read:      n.Read,
		})
	}
	return some(out, err)
}

func (a *API) readNotices(c *fiber.Ctx, actor auth.Actor) ([]client.Notification, error) {
	in, err := body[client.MarkReadInput](c, "notices")
	if err != nil {
		return nil, err
	}
	if err := a.service.Notices.MarkRead(c.UserContext(), actor, in.IDs); err != nil {
		return nil, err
	}
	return a.listNotices(c, actor)
}

func (a *API) showMails(c *fiber.Ctx, actor auth.Actor) (out client.EmailPreference, err error) {
	mails, err := a.service.Notices.Mails(actor, id(c, "project"))
	return client.EmailPreference{Mails: string(mails)}, err
}

func (a *API) setMails(c *fiber.Ctx, actor auth.Actor) (out client.EmailPreference, err error) {
	in, err := body[client.EmailPreference](c, "mails")
	if err != nil {
		return out, err
	}
	return in, a.service.Notices.SetMails(c.UserContext(), actor, id(c, "project"), state.Mails(in.Mails))
}

func (a *API) testNotice(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Notices.Test(c.UserContext(), actor))
}
