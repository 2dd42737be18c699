package client

import "context"

// Watch says whether the caller is notified when an app fails and recovers.
type Watch struct {
	Watching bool `json:"watching"`
}

// Watching reports whether the caller watches an app.
func (c *Client) Watching(ctx context.Context, container string) (Watch, error) {
	return call[Watch](ctx, c, get("/containers/api/watch/{container}", container))
}

// WatchApp makes the caller watch an app.
func (c *Client) WatchApp(ctx context.Context, container string) error {
	return c.exec(ctx, put("/containers/api/watch/{container}", container))
}

// UnwatchApp makes the caller stop watching an app.
func (c *Client) UnwatchApp(ctx context.Context, container string) error {
	return c.exec(ctx, del("/containers/api/watch/{container}", container))
}
