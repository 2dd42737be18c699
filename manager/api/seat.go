package api

import (
	"cmp"
	"maps"
	"net/url"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) registerSeat(api fiber.Router) {
	a.route(api, "/open/:container<guid>", containerMedia,
		methods{fiber.MethodGet: a.showSeat, fiber.MethodHead: a.showSeat, fiber.MethodPost: a.openApp}).
		get(about{summary: "Show your instance of an app", right: auth.ProxyContainer, out: client.Seat{}}).
		post(about{
			summary: "Start your instance of an app with parameter values, or join its queue",
			right:   auth.ProxyContainer,
			in:      client.OpenInput{},
			out:     client.Seat{},
		})
}

func (a *API) openApp(c *fiber.Ctx, actor auth.Actor) (err error) {
	var in client.OpenInput
	if isForm(c) || len(c.Request().Body()) > 0 {
		if in, err = read(c, (*input).open); err != nil {
			return err
		}
	}
	values := make(map[string]string)
	maps.Copy(values, apps.RequestedValues(string(c.Request().URI().QueryString())))
	maps.Copy(values, in.Parameters)
	values, err = a.service.Apps.OpenExactly(c.UserContext(), actor, id(c, "container"), values, in.Replace)
	if err != nil {
		return err
	}
	return a.sendSeat(c, actor, values)
}

func (in *input) open() (o client.OpenInput) {
	// Ignoring a misspelled field would leave the caller with the previous values.
	if len(in.without("parameters", "replace").raw) > 0 {
		in.fault("non_field_errors", "The only valid fields are parameters and replace.")
	}
	in.value("parameters", &o.Parameters, "Expected an object with string values.")
	in.value("replace", &o.Replace, "Must be a valid boolean.")
	return o
}

func (a *API) showSeat(c *fiber.Ctx, actor auth.Actor) error { return a.sendSeat(c, actor, nil) }

// sendSeat shows the awaited values if the caller is in the queue.
func (a *API) sendSeat(c *fiber.Ctx, actor auth.Actor, awaited map[string]string) error {
	v, err := a.service.Apps.Visited(actor, id(c, "container"))
	if err != nil {
		return err
	}
	out := client.Seat{Status: client.SeatStopped, Reason: orNull(v.Status().Reason)}
	shown := v.Instance
	switch {
	case v.Waits:
		out.Status, out.Ahead, shown = client.SeatQueued, v.Ahead, state.Instance{Values: awaited}
	// the next instance must wait for the removal
	case v.InPool() && v.Status().Pending() && v.Status().Action == state.Delete:
		out.Status, shown = client.SeatQueued, state.Instance{Values: awaited}
	case v.Status().Pending() && v.Status().Action == state.Stop:
	case v.Unreachable:
		out.Status, out.Reason = client.SeatUnreachable, orNull(v.Notice.String())
	case v.Status().Pending() || v.Rollout.Starting || v.Status().State == state.Running && v.Status().Silent:
		out.Status = client.SeatStarting
	case v.Status().State == state.Running:
		out.Status = client.SeatReady
	}
	out.Instance, out.Parameters = orNull(shown.ID), valuesOf(&shown)
	path := url.URL{Path: "/containers/proxy/" + v.Container.ID + "/", RawQuery: spec.QueryOfValues(out.Parameters)}
	out.Path = path.String()
	out.URL = cmp.Or(a.opts.Site, c.BaseURL()) + out.Path
	return c.JSON(out)
}

// valuesOf never returns nil, which would be encoded as null.
func valuesOf(in *state.Instance) map[string]string {
	if in.Values == nil {
		return map[string]string{}
	}
	return in.Values
}
