package api

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// exportedEvent is a line of an export of the timeline.
type exportedEvent struct {
	Number      uint64              `json:"number"`
	Previous    string              `json:"previous"` // hash of the event before, base64
	ID          string              `json:"sodar_uuid"`
	Time        time.Time           `json:"timestamp"`
	User        string              `json:"user,omitempty"`
	Via         string              `json:"via,omitempty"`
	Project     string              `json:"project,omitempty"`
	App         string              `json:"app"`
	Name        string              `json:"event_name"`
	Description string              `json:"description"`
	Objects     []state.EventObject `json:"event_objects,omitempty"`
	Extra       map[string]string   `json:"extra_data,omitempty"`
	Status      string              `json:"status"`
	Of          string              `json:"ends,omitempty"`
	Classified  bool                `json:"classified,omitempty"`
}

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
			return out.Encode(exportedEvent{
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
				Objects:     e.Objects,
				Extra:       e.Extra,
				Status:      string(e.Status),
				Of:          e.Of,
				Classified:  e.Classified,
			})
		})
		if err != nil {
			a.opts.Logger.Warn("an export of the timeline broke off", "error", err)
			return err
		}
		return out.Encode(map[string]bool{"end": true})
	})
	return nil
}

func (a *API) verifyTimeline(_ *fiber.Ctx, actor auth.Actor) (timeline.Check, error) {
	return a.service.Timeline.Verify(actor)
}
