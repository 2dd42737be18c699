package api

import (
	"runtime/pprof"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/manager/auth"
)

// registerDebug adds what helps to find faults of a manager itself, for its operator only: profiles cost time, and tell
// what the program does at the moment.
func (a *API) registerDebug(api fiber.Router) {
	a.route(api, "/debug/cpu", anyMedia, reading(a.cpuProfile)).
		get(about{summary: "Record a CPU profile of this manager in pprof format", text: "application/octet-stream",
			query: []query{{"seconds", "integer", "Duration in seconds, from 1 to 60. The default is 10."}}})
	a.route(api, "/debug/:profile", anyMedia, reading(profile)).
		get(about{summary: "Download a profile of this manager, such as heap, in pprof format; the goroutine profile " +
			"is plain text",
			text: "application/octet-stream"})
}

func profile(c *fiber.Ctx, _ auth.Actor) error {
	name, form := c.Params("profile"), 0
	found := pprof.Lookup(name)
	if found == nil {
		return fault.New(fault.NotFound, "The profile does not exist.")
	}
	if name == "goroutine" {
		form = 2 // text with the whole stack of each
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEOctetStream)
	return found.WriteTo(c.Response().BodyWriter(), form)
}

func (a *API) cpuProfile(c *fiber.Ctx, _ auth.Actor) error {
	seconds := c.QueryInt("seconds", 10)
	if seconds < 1 || seconds > 60 {
		return fault.New(fault.Invalid, "The duration must be between 1 and 60 seconds.")
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEOctetStream)
	if pprof.StartCPUProfile(c.Response().BodyWriter()) != nil {
		return fault.New(fault.Conflict, "Another profile is being recorded. Try again when it has finished.")
	}
	defer pprof.StopCPUProfile()
	_ = backoff.Sleep(a.closing, time.Duration(seconds)*time.Second)
	return nil
}
