package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) listInstances(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Apps.Instances(actor, id(c, "container"))
	if err != nil {
		return err
	}
	return list(c, views, func(v apps.ContainerView) (client.Instance, error) {
		out := client.Instance{
			UUID:        v.ID,
			Container:   v.Container.ID,
			User:        orNull(v.VisitorName),
			Visitors:    v.Visitors,
			DateCreated: timestamp(v.CreatedAt),
			ContainerID: orNull(v.Instance.DockerID),
			Node:        orNull(v.NodeName),
			State:       string(v.Status().State),
			Status:      v.Workload.Status().Shown().String(),
			Reason:      orNull(v.Status().Reason),
			Revision:    revisionOrNull(v.Revision),
			ImageID:     orNull(v.Instance.ImageID),
			PinnedImage: orNull(v.Status().Pinned.Hash()),
			Readiness:   readinessOf(v),
		}
		out.DateAccess = timestampOrNull(v.LastAccess)
		if v.Instance.ImageID != "" && v.Instance.ImageID == v.Status().Used.ID { // until then, Used is inherited
			out.ImageDigest = orNull(v.Status().Used.Digest)
		}
		return out, nil
	})
}
