package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
)

func (a *API) registerAccessRequests(api fiber.Router) {
	a.route(api, "/access-requests/list/:project<guid>", projectMedia, reading(a.listAccessRequests)).
		get(about{
			summary: "List a project's pending access requests",
			right:   auth.UpdateMembers,
			query:   []query{pageQuery},
			out:     listOf[client.AccessRequest](),
		})
	a.route(api, "/access-requests/approve/:project<guid>/:user<guid>", projectMedia,
		methods{fiber.MethodPost: a.approveAccess}).
		post(about{
			summary: "Approve an access request",
			right:   auth.UpdateMembers,
			in:      client.AccessApproval{},
			out:     client.Message{},
		})
	a.route(api, "/access-requests/decline/:project<guid>/:user<guid>", projectMedia,
		methods{fiber.MethodPost: a.declineAccess}).
		post(about{summary: "Decline an access request", right: auth.UpdateMembers, out: client.Message{}})
}

func (a *API) listAccessRequests(c *fiber.Ctx, actor auth.Actor) error {
	pending, err := a.service.Projects.AccessRequests(actor, id(c, "project"))
	if err != nil {
		return err
	}
	return list(c, pending, func(r projects.AccessRequestView) (client.AccessRequest, error) {
		return client.AccessRequest{
			Project:     r.Project,
			User:        r.User,
			Username:    r.Requester.Name,
			Container:   orNull(r.Container),
			Message:     r.Message,
			DateCreated: timestamp(r.CreatedAt),
			DateExpire:  timestamp(r.ExpiresAt()),
		}, nil
	})
}

func (a *API) approveAccess(c *fiber.Ctx, actor auth.Actor) (err error) {
	var in client.AccessApproval
	if len(c.Request().Body()) > 0 { // its only field is optional
		if in, err = strictBody[client.AccessApproval](c); err != nil {
			return err
		}
	}
	_, err = a.service.Projects.ApproveAccess(c.UserContext(), actor, id(c, "project"), id(c, "user"),
		state.Role(in.Role))
	if err != nil {
		return err
	}
	return message(c, fiber.StatusOK, "Access request approved")
}

func (a *API) declineAccess(c *fiber.Ctx, actor auth.Actor) error {
	if err := a.service.Projects.DeclineAccess(c.UserContext(), actor, id(c, "project"), id(c, "user")); err != nil {
		return err
	}
	return message(c, fiber.StatusOK, "Access request declined")
}
