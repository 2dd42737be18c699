package api

import (
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/operations"
)

var operationMedia = media{"application/vnd.bihealth.kiosc-server.operations+json", []string{"1.0"}}

// maxOperationWait is in seconds, and below the timeouts of common reverse proxies.
const maxOperationWait = 20

func (a *API) registerOperations(app *fiber.App) {
	api := app.Group("/operations/api")
	a.route(api, "/list", operationMedia, reading(a.listOperations)).
		get(about{
			summary: "List the active operations on objects that you can view, newest first",
			query: []query{
				{"all", "boolean", "Include finished operations."},
				{"project", "string", "Filter by project UUID."},
				{"kind", "string", "Filter by kind, such as snapshot or deployment."},
				pageQuery,
			},
			out: listOf[client.Operation](),
		})
	a.route(api, "/detail/:operation<guid>", operationMedia, reading(a.untilClosed(answer(a.showOperation)))).
		get(about{
			summary: "Show an operation with its progress or outcome",
			query:   []query{{"wait", "integer", "Seconds to wait for an active operation to finish, at most 20."}},
			out:     client.Operation{},
		})
	a.route(api, "/cancel/:operation<guid>", operationMedia, methods{fiber.MethodPost: a.cancelOperation}).
		post(about{
			summary: "Request the cancellation of an operation, which stays active until its work has stopped",
			out:     client.Operation{},
			status:  fiber.StatusAccepted,
		})
	api.All("/*", notFound)
}

func (a *API) listOperations(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Operations.List(c.UserContext(), actor, operations.Filter{
		All:     c.QueryBool("all"),
		Project: c.Query("project"),
		Kind:    c.Query("kind"),
	})
	if err != nil {
		return err
	}
	return list(c, all, func(o operations.Operation) (client.Operation, error) { return asOperation(&o), nil })
}

func (a *API) showOperation(c *fiber.Ctx, actor auth.Actor) (client.Operation, error) {
	seconds, err := strconv.Atoi(c.Query("wait", "0"))
	if err != nil || seconds < 0 || seconds > maxOperationWait {
		return client.Operation{}, fault.Field("wait",
			msg.New("Enter a number of seconds between 0 and %d.", maxOperationWait))
	}
	o, err := a.service.Operations.Wait(c.UserContext(), actor, id(c, "operation"), time.Duration(seconds)*time.Second)
	return asOperation(&o), err
}

func (a *API) cancelOperation(c *fiber.Ctx, actor auth.Actor) error {
	o, err := a.service.Operations.Cancel(c.UserContext(), actor, id(c, "operation"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusAccepted, asOperation(&o))
}

func asOperation(o *operations.Operation) client.Operation {
	out := client.Operation{
		ID:        o.ID,
		Kind:      o.Kind,
		State:     o.State,
		Canceling: o.Canceling,
		CanCancel: o.CanCancel(),
		Title:     o.Title.String(),
		Subject: client.OperationSubject{
			Type:         string(o.Subject.Type),
			ID:           o.Subject.ID,
			Name:         o.Subject.Name,
			Project:      o.Subject.Project,
			ProjectTitle: o.ProjectTitle,
		},
		Requester:  o.Requester,
		CanceledBy: o.CanceledBy,
		CreatedAt:  o.CreatedAt,
		Progress: client.OperationProgress{
			Step:       o.Progress.Step.String(),
			Bytes:      o.Progress.Bytes,
			TotalBytes: o.Progress.TotalBytes,
		},
		Error: o.Error.String(),
	}
	if !o.FinishedAt.IsZero() {
		out.FinishedAt = &o.FinishedAt
	}
	return out
}
