package webui

import (
	"context"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"
)

// changedCookie says how far a manager had applied all changes when it had made the browser's last one. A load balancer
// may send the next request to a manager that is a moment behind, and would know neither a new login nor what was just
// made.
const changedCookie = "kiosc_changed"

const (
	changedSeconds = 10 // every manager that isn't Stale has the change by then
	behindWait     = 3 * time.Second
)

// noteChange has the browser's next requests see what this one has changed, whichever manager they come to.
func (ui *UI) noteChange(c *fiber.Ctx) {
	ui.setCookie(c, changedCookie, strconv.FormatUint(ui.svc.Site.Applied(), 10), changedSeconds)
}

// catchUp waits until the browser's last change is here, too. A manager that is far behind answers all the same: its
// pages say that they may be out of date.
func (ui *UI) catchUp(c *fiber.Ctx) {
	changed, err := strconv.ParseUint(ui.cookie(c, changedCookie), 10, 64)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.UserContext(), behindWait)
	defer cancel()
	_ = ui.svc.Site.Await(ctx, changed)
}
