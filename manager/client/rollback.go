package client

import "context"

// RollbackInput selects the revision that a rollback restores. All fields are optional.
type RollbackInput struct {
	// Revision defaults to the previous revision.
	Revision uint64 `json:"revision,omitempty"`
	// CurrentRevision makes the request fail with status 409 if the container is at another revision.
	CurrentRevision uint64 `json:"current_revision,omitempty"`
	// Secrets are values of the revision's secret variables. Those that the container no longer has are required.
	Secrets map[string]string `json:"secrets,omitempty"`
}

// RollbackContainer restores a revision's settings and image as a new revision. PinnedImage is nil if the revision has
// no recorded image. A restart is complete when PendingAction is nil, and has failed if Reason is then set.
func (c *Client) RollbackContainer(ctx context.Context, container string, in RollbackInput) (Container, error) {
	return call[Container](ctx, c, post("/containers/api/rollback/{container}", container).json(in))
}
