package client

import "context"

// MoveContainerInput names the project that a container moves to.
type MoveContainerInput struct {
	// Project is a UUID.
	Project string `json:"project"`
}

// MoveContainer moves a stopped container to another project. Its volumes stay behind, and its links are revoked.
func (c *Client) MoveContainer(ctx context.Context, container string, in MoveContainerInput) (Container, error) {
	return call[Container](ctx, c, post("/containers/api/move/{container}", container).json(in))
}
