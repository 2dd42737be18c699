package client

import "context"

// Seat is the caller's place in an app.
type Seat struct {
	// Instance is nil if the caller has none yet.
	Instance   *string           `json:"instance"`
	Parameters map[string]string `json:"parameters"` // of the instance, or those that OpenApp is waiting for
	// Status is "queued", "starting", "ready", "unreachable" (its Docker host) or "stopped".
	Status string  `json:"status"`
	Ahead  int     `json:"ahead"` // users earlier in the queue
	Reason *string `json:"reason"`
	// Path is the app's URL path, with the parameter values in its query.
	Path string `json:"path"`
	// URL is Path on this site.
	URL string `json:"url"`
}

// The values of Seat.Status.
const (
	SeatQueued   = "queued"
	SeatStarting = "starting"
	SeatReady    = "ready"
	SeatStopped  = "stopped"

	SeatUnreachable = "unreachable"
)

// OpenInput selects the parameter values of an instance. Omitted values are those of the caller's current instance.
type OpenInput struct {
	Parameters map[string]string `json:"parameters,omitempty"`
	// Replace confirms leaving or restarting an instance with other values. Without it, the request fails with 409.
	Replace bool `json:"replace,omitempty"`
}

// OpenApp starts an app for the caller, as the lobby does. A queued caller must repeat it every few seconds.
func (c *Client) OpenApp(ctx context.Context, container string, in OpenInput) (Seat, error) {
	return call[Seat](ctx, c, post("/containers/api/open/{container}", container).json(in))
}

// Seat returns the caller's place in an app, and starts nothing.
func (c *Client) Seat(ctx context.Context, container string) (Seat, error) {
	return call[Seat](ctx, c, get("/containers/api/open/{container}", container))
}
