package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/checks"
)

// registerChecks adds the routes of "kiosc doctor".
func (a *API) registerChecks(api fiber.Router) {
	a.route(api, "/checks", adminMedia, reading(answer(a.listChecks))).
		get(about{summary: "Check the site's health, recoverability and hardening", right: auth.Administer,
			out: client.Checks{}})
	a.route(api, "/checks/accept/:check", adminMedia, methods{fiber.MethodPost: answer(a.acceptRisk)}).
		post(about{summary: "Accept the risk of a failed check", right: auth.Administer, in: client.AcceptInput{},
			needs: []string{"reason"}, out: client.Checks{}})
	a.route(api, "/checks/reopen/:check", adminMedia, methods{fiber.MethodPost: a.reopenRisk}).
		post(about{summary: "Reopen an accepted risk", right: auth.Administer, in: client.ReopenInput{},
			status: fiber.StatusNoContent})
}

func (a *API) listChecks(c *fiber.Ctx, actor auth.Actor) (client.Checks, error) {
	report, err := a.service.Checks.Run(c.UserContext(), actor)
	return a.asChecks(report.Results), err
}

func (a *API) acceptRisk(c *fiber.Ctx, actor auth.Actor) (client.Checks, error) {
	in, err := body[client.AcceptInput](c)
	if err != nil {
		return client.Checks{}, err
	}
	accepted, err := a.service.Checks.Accept(c.UserContext(), actor, named(c, "check"), in)
	return a.asChecks(accepted), err
}

func (a *API) reopenRisk(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.ReopenInput](c)
	if err != nil {
		return err
	}
	if err := a.service.Checks.Reopen(c.UserContext(), actor, named(c, "check"), in.Node); err != nil {
		return err
	}
	return c.SendStatus(fiber.StatusNoContent)
}

func (a *API) asChecks(results []checks.Result) client.Checks {
	list := make([]client.Check, len(results))
	for i, r := range results {
		list[i] = client.Check{
			Code:       r.Code,
			Category:   r.Category,
			Severity:   r.Severity,
			Status:     r.Status,
			Subject:    r.Subject,
			Message:    r.Message.String(),
			ManualURL:  a.opts.Site + r.ManualPath(),
			Acceptable: r.Acceptable,
		}
		if r.Status == client.CheckFailed || r.Status == client.CheckAccepted {
			list[i].Remedy = r.Remedy.String()
		}
		if by := r.Accepted; by != nil {
			list[i].Accepted = &client.AcceptedRisk{Reason: by.Reason, User: by.User, At: by.At}
		}
	}
	return client.Checks{Checks: list}
}
