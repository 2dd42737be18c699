package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/notices"
)

var noticesMedia = media{"application/vnd.bihealth.kiosc-server.notices+json", []string{"1.0"}}

// registerNotices adds the addresses of the caller's own notices.
func (a *API) registerNotices(app *fiber.App) {
	api := app.Group("/notices/api")
	a.route(api, "/list", noticesMedia, reading(answer(a.listNotices))).
		get(about{summary: "List your notices, the newest first", right: auth.ViewNotices, out: []notices.Received{}})
	a.route(api, "/read", noticesMedia, methods{fiber.MethodPost: answer(a.readNotices)}).
		post(about{
			summary: "Mark notices as read, and list all",
			right:   auth.UpdateNotices,
			in:      readInput{},
			needs:   []string{"notices"},
			out:     []notices.Received{},
		})
	for path, of := range map[string]string{"/mails": "all projects", "/mails/:project<guid>": "a project"} {
		a.route(api, path, noticesMedia,
			methods{fiber.MethodGet: answer(a.showMails), fiber.MethodPut: answer(a.setMails)}).
			get(about{summary: "Show how you are sent notices of " + of, right: auth.ViewNotices, out: mailsJSON{}}).
			put(about{
				summary: "Choose how you are sent notices of " + of,
				right:   auth.UpdateNotices,
				in:      mailsJSON{},
				needs:   []string{"mails"},
				out:     mailsJSON{},
			})
	}
	api.All("/*", notFound)
}

type readInput struct {
	Notices []string `json:"notices"` // UUIDs
}

// mailsJSON is soon, daily or never, or for a project also off, which leaves its notices out of pages, too. It is empty
// for no choice.
type mailsJSON struct {
	Mails state.Mails `json:"mails"`
}

func (a *API) listNotices(_ *fiber.Ctx, actor auth.Actor) ([]notices.Received, error) {
	return some(a.service.Notices.List(actor))
}

func (a *API) readNotices(c *fiber.Ctx, actor auth.Actor) ([]notices.Received, error) {
	in, err := body[readInput](c, "notices")
	if err != nil {
		return nil, err
	}
	if err := a.service.Notices.MarkRead(c.UserContext(), actor, in.Notices); err != nil {
		return nil, err
	}
	return some(a.service.Notices.List(actor))
}

func (a *API) showMails(c *fiber.Ctx, actor auth.Actor) (out mailsJSON, err error) {
	out.Mails, err = a.service.Notices.Mails(actor, id(c, "project"))
	return out, err
}

func (a *API) setMails(c *fiber.Ctx, actor auth.Actor) (out mailsJSON, err error) {
	in, err := body[mailsJSON](c, "mails")
	if err != nil {
		return out, err
	}
	return in, a.service.Notices.SetMails(c.UserContext(), actor, id(c, "project"), in.Mails)
}

func (a *API) testNotice(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Notices.Test(c.UserContext(), actor))
}
