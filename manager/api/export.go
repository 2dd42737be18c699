package api

import (
	"bufio"
	"encoding/base64"
	"encoding/json"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// exportTimeline sends the timeline as JSON lines. It takes POST, as an export is told of in the timeline itself.
func (a *API) exportTimeline(c *fiber.Ctx, actor auth.Actor) error {
	export, err := a.service.Timeline.Export(c.UserContext(), actor)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, "application/x-ndjson")
	stream(c, func(w *bufio.Writer) error {
		out := json.NewEncoder(w)
		err := export(func(e state.Event) error {
			var objects []client.ExportedObject
			for _, o := range e.Objects {
				objects = append(objects, client.ExportedObject{Label: o.Label, Name: o.Name, Model: o.Model, ID: o.ID})
			}
			return out.Encode(client.ExportedEvent{
				Number:      e.Number,
				Previous:    base64.StdEncoding.EncodeToString(e.Previous),
				ID:          e.ID,
				Time:        e.Time,
				User:        e.User,
				Via:         e.Via,
				Project:     e.Project,
				App:         e.App,
				Name:        e.Name,
				Description: e.Description,
				Objects:     objects,
				Extra:       e.Extra,
				Status:      string(e.Status),
				Of:          e.Of,
				Classified:  e.Classified,
			})
		})
		if err != nil {
			a.opts.Logger.Warn("timeline export interrupted", "error", err)
			return err
		}
		return out.Encode(json.RawMessage(client.ExportEnd))
	})
	return nil
}

func (a *API) verifyTimeline(_ *fiber.Ctx, actor auth.Actor) (client.TimelineCheck, error) {
	return a.service.Timeline.Verify(actor)
}
