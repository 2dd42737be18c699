package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// instanceJSON is an instance of a container. Its id takes the place of a container's where logs and figures are read
// and actions are asked for.
type instanceJSON struct {
	UUID        string  `json:"sodar_uuid"`
	Container   string  `json:"container"`
	User        *string `json:"user"` // name of whose own it is
	Visitors    int     `json:"visitors"`
	DateCreated string  `json:"date_created"`
	DateAccess  *string `json:"date_last_access"`
	ContainerID *string `json:"container_id"`
	Node        *string `json:"node"`
	State       string  `json:"state"`
	Status      string  `json:"status"`
	Reason      *string `json:"reason"`
}

func (a *API) listInstances(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Apps.Instances(actor, id(c, "container"))
	if err != nil {
		return err
	}
	return list(c, views, func(v apps.ContainerView) (instanceJSON, error) {
		out := instanceJSON{
			UUID:        v.ID,
			Container:   v.Container.ID,
			User:        orNull(v.VisitorName),
			Visitors:    v.Visitors,
			DateCreated: dateText(v.CreatedAt),
			ContainerID: orNull(v.Instance.DockerID),
			Node:        orNull(v.NodeName),
			State:       string(v.State),
			Status:      v.Shown().String(),
			Reason:      orNull(v.Reason),
		}
		if !v.LastAccess.IsZero() {
			out.DateAccess = orNull(dateText(v.LastAccess))
		}
		return out, nil
	})
}
