package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// registerAnnouncements adds the addresses by which administrators say something to everybody.
func (a *API) registerAnnouncements(api fiber.Router) {
	a.route(api, "/announcements/list", adminMedia, reading(answer(a.listAnnouncements))).
		get(about{
			summary: "List the announcements that have not expired",
			right:   auth.Administer,
			out:     []client.Announcement{},
		})
	a.route(api, "/announcements/create", adminMedia, methods{fiber.MethodPost: a.createAnnouncement}).
		post(about{
			summary: "Create an announcement, which all users see on every page",
			right:   auth.Administer,
			in:      client.AnnouncementInput{},
			needs:   []string{"message"},
			out:     client.Announcement{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/announcements/update/:announcement<guid>", adminMedia,
		methods{fiber.MethodPut: answer(a.changeAnnouncement)}).
		put(about{
			summary: "Update an announcement; a changed message reappears for users who dismissed it",
			right:   auth.Administer,
			in:      client.AnnouncementInput{},
			needs:   []string{"message"},
			out:     client.Announcement{},
		})
	a.route(api, "/announcements/delete/:announcement<guid>", adminMedia,
		methods{fiber.MethodDelete: a.removeAnnouncement}).
		del(about{summary: "Delete an announcement", right: auth.Administer, status: fiber.StatusNoContent})
}

func (a *API) listAnnouncements(_ *fiber.Ctx, actor auth.Actor) ([]client.Announcement, error) {
	return some(a.service.Notices.Announcements(actor))
}

func (a *API) createAnnouncement(c *fiber.Ctx, actor auth.Actor) error {
	made, err := a.changeAnnouncement(c, actor)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, made)
}

// changeAnnouncement changes the announcement in the address, or makes one.
func (a *API) changeAnnouncement(c *fiber.Ctx, actor auth.Actor) (out client.Announcement, err error) {
	in, err := body[client.AnnouncementInput](c, "message")
	if err != nil {
		return out, err
	}
	return a.service.Notices.Announce(c.UserContext(), actor, id(c, "announcement"), in)
}

func (a *API) removeAnnouncement(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Notices.RemoveAnnouncement(c.UserContext(), actor, id(c, "announcement")))
}
