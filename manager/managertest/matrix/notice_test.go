package matrix_test

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

var noticeOperations = []operation{
	{name: "see one's notices", right: auth.ViewNotices, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Notices.List(a); return err },
		rest:  []string{"GET /notices/api/list", "GET /notices/api/mails"},
		pages: []string{"GET /notices/", "GET /notices/mails"}},
	{name: "mark notices as read", right: auth.UpdateNotices, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Notices.MarkRead(c.ctx, a, []string{"x"}) },
		rest:  []string{`POST /notices/api/read {"notices":["x"]}`},
		pages: []string{"POST /notices/read notice=x"}},
	{name: "choose which notices come by mail", right: auth.UpdateNotices, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Notices.SetMails(c.ctx, a, "", state.MailsDaily)
		},
		rest:  []string{`PUT /notices/api/mails {"mails":"daily"}`},
		pages: []string{"POST /notices/mails mails=never"}},
	{name: "see how notices of a project come", right: auth.ViewLogs,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Notices.Mails(a, c.place.id); return err },
		rest:  []string{"GET /notices/api/mails/{project}"},
		pages: []string{"GET /notices/mails/{project}"}},
	{name: "choose how notices of a project come", right: auth.ViewLogs, limits: auth.UpdateNotices,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Notices.SetMails(c.ctx, a, c.place.id, state.MailsOff)
		},
		rest:  []string{`PUT /notices/api/mails/{project} {"mails":"daily"}`},
		pages: []string{"POST /notices/mails/{project} mails=never"}},
	{name: "see whether one watches an app", right: auth.ViewContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Watching(a, c.id("container"))
			return err
		},
		rest: []string{"GET /containers/api/watch/{container}"}},
	{name: "watch an app", right: auth.ViewContainer, sees: auth.ViewContainer, limits: auth.UpdateNotices,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Apps.SetWatching(c.ctx, a, c.id("container"), true)
		},
		rest:  []string{"PUT /containers/api/watch/{container}", "DELETE /containers/api/watch/{container}"},
		pages: []string{"POST /containers/watch/{container} watching=true"}},
	{name: "see announcements", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Notices.Announcements(a); return err },
		rest:  []string{"GET /kioscadmin/api/announcements/list"},
		pages: []string{"GET /kioscadmin/overview/announcements", "GET /kioscadmin/announcement/create"}},
	{name: "announce something", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Notices.Announce(c.ctx, a, c.id("announcement"),
				client.AnnouncementInput{Message: "Hi"})
			return err
		},
		rest: []string{`POST /kioscadmin/api/announcements/create {"message":"Hello","days":1}`,
			`PUT /kioscadmin/api/announcements/update/{announcement} {"message":"{n}"}`},
		pages: []string{"GET /kioscadmin/announcement/update/{announcement}",
			"POST /kioscadmin/announcement/create message=Hello",
			"POST /kioscadmin/announcement/update/{announcement} message={n}&days=1"}},
	{name: "remove an announcement", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Notices.RemoveAnnouncement(c.ctx, a, c.id("announcement"))
		},
		rest:  []string{"DELETE /kioscadmin/api/announcements/delete/{announcement}"},
		pages: []string{"POST /kioscadmin/announcement/delete/{announcement}"}},
	{name: "dismiss an announcement", right: auth.UpdateNotices, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Notices.Dismiss(c.ctx, a, c.id("announcement")) },
		rest:  []string{"POST /notices/api/dismiss/{announcement}"},
		pages: []string{"POST /notices/dismiss/{announcement}"}},
	{name: "send a test notification", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Notices.Test(c.ctx, a) },
		rest:  []string{"POST /kioscadmin/api/notices/test"},
		pages: []string{"POST /notices/test"}},
}
