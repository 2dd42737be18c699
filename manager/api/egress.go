package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/egress"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/site"
)

func (a *API) registerEgress(api fiber.Router) {
	a.route(api, "/egress/site", projectMedia,
		methods{fiber.MethodGet: answer(a.showNetwork), fiber.MethodPatch: answer(a.changeNetwork)}).
		get(about{
			summary: "Show the default egress policy and host protection",
			right:   auth.Administer,
			out:     client.SiteNetwork{},
		}).
		patch(about{
			summary: "Update the default egress policy or host protection",
			right:   auth.Administer,
			in:      client.SiteNetworkInput{},
			out:     client.SiteNetwork{},
		})
	a.route(api, "/egress/:project<guid>", projectMedia,
		methods{fiber.MethodGet: answer(a.showEgress), fiber.MethodPatch: answer(a.changeEgress)}).
		get(about{
			summary: "Show a project's egress policy and blocked destinations",
			right:   auth.ViewContainer,
			out:     client.Egress{},
		}).
		patch(about{
			summary: "Update or lock a project's egress policy",
			right:   auth.ManageEgress,
			in:      client.EgressInput{},
			out:     client.Egress{},
		})
	a.route(api, "/egress/:project<guid>/allow", projectMedia, methods{fiber.MethodPost: answer(a.allowEgress)}).
		post(about{
			summary: "Add an entry to a project's allow list",
			right:   auth.ManageEgress,
			in:      client.EgressRuleInput{},
			needs:   []string{"rule"},
			out:     client.Egress{},
		})
}

func (a *API) showNetwork(_ *fiber.Ctx, actor auth.Actor) (client.SiteNetwork, error) {
	n, err := a.service.Site.Network(actor)
	return asNetwork(n), err
}

func (a *API) changeNetwork(c *fiber.Ctx, actor auth.Actor) (client.SiteNetwork, error) {
	in, err := strictBody[client.SiteNetworkInput](c)
	if err != nil {
		return client.SiteNetwork{}, err
	}
	n, err := a.service.Site.SetNetwork(c.UserContext(), actor,
		site.NetworkChange{Egress: ifSet(in.Egress), ProtectHosts: ifSet(in.ProtectHosts)})
	return asNetwork(n), err
}

func (a *API) showEgress(c *fiber.Ctx, actor auth.Actor) (client.Egress, error) {
	e, err := a.service.Projects.Egress(actor, id(c, "project"))
	return asEgress(e), err
}

func (a *API) changeEgress(c *fiber.Ctx, actor auth.Actor) (client.Egress, error) {
	in, err := strictBody[client.EgressInput](c)
	if err != nil {
		return client.Egress{}, err
	}
	e, err := a.service.Projects.SetEgress(c.UserContext(), actor, id(c, "project"),
		projects.EgressChange{Policy: ifSet(in.Egress), Locked: ifSet(in.Locked)})
	return asEgress(e), err
}

func (a *API) allowEgress(c *fiber.Ctx, actor auth.Actor) (client.Egress, error) {
	in, err := strictBody[client.EgressRuleInput](c, "rule")
	if err != nil {
		return client.Egress{}, err
	}
	e, err := a.service.Projects.AllowEgress(c.UserContext(), actor, id(c, "project"), in.Rule)
	return asEgress(e), err
}

func asPolicy(p egress.Policy) client.EgressPolicy {
	return client.EgressPolicy{Egress: p.String(), Mode: p.Mode(), Allow: append([]string{}, p.Allow...)}
}

func asNetwork(n site.Network) client.SiteNetwork {
	return client.SiteNetwork{EgressPolicy: asPolicy(n.Egress), ProtectHosts: n.ProtectHosts}
}

func asEgress(e projects.Egress) client.Egress {
	out := client.Egress{
		EgressPolicy: asPolicy(e.Policy),
		Inherited:    e.Inherited,
		Locked:       e.Locked,
		SiteDefault:  e.SiteDefault.String(),
		Blocked:      []client.BlockedDestination{},
	}
	for _, b := range e.Blocked {
		one := client.BlockedDestination{
			Container: b.Container,
			Title:     b.Title,
			Host:      b.Destination.Host,
			Protocol:  b.Destination.Protocol,
			At:        b.At,
			Rule:      orNull(b.Rule),
		}
		if b.Destination.Port != 0 {
			one.Port = new(int(b.Destination.Port))
		}
		out.Blocked = append(out.Blocked, one)
	}
	return out
}
