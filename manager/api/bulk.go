package api

import (
	"errors"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// submittedTexts are the answers to actions that the original's API doesn't have, in its style.
var submittedTexts = map[state.Action]string{
	state.Restart: "container restarting job submitted",
	state.Pause:   "container pausing job submitted",
	state.Unpause: "container unpausing job submitted",
}

func (a *API) acting(action state.Action, submitted string) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error { return a.act(c, actor, action, submitted) }
}

// actOnSelection asks for an action on several containers. The answer is 200 also where some were refused.
func (a *API) actOnSelection(c *fiber.Ctx, actor auth.Actor) error {
	in, err := decode(c)
	if err != nil {
		return err
	}
	in.require("action", "containers")
	selection := bind[client.BulkInput](in)
	action, ids := state.Action(selection.Action), selection.Containers
	for i, id := range ids {
		parsed, err := uuid.Parse(id)
		if err != nil {
			in.fault("containers", "Expected a list of container UUIDs.")
			break
		}
		ids[i] = parsed.String()
	}
	if err := in.err(); err != nil {
		return err
	}
	outcomes, err := a.service.Apps.ActAll(c.UserContext(), actor, ids, action)
	if err != nil {
		return err
	}
	out := client.BulkResult{Results: make([]client.BulkOutcome, len(outcomes))}
	for i, o := range outcomes {
		out.Results[i] = client.BulkOutcome{
			UUID:      o.Container,
			Title:     orNull(o.Title),
			Submitted: o.Err == nil,
			Detail:    a.detailOf(o.Err),
		}
		if o.Err == nil {
			out.Results[i].Volumes = asFates(o.Volumes)
		}
	}
	return render(c, fiber.StatusOK, out)
}

// detailOf is what a client sees of an error; nil for none.
func (a *API) detailOf(err error) *string {
	if err == nil {
		return nil
	}
	var refused *fault.Error
	if errors.As(err, &refused) && refused.Code != fault.Internal {
		return new(refused.Message.String())
	}
	a.opts.Logger.Error("bulk action failed", "error", err)
	text := generalText
	return &text
}
