package client

import (
	"context"
	"encoding/json"
	"io"
	"time"
)

// Health returns nil if the manager is alive. It needs no token.
func (c *Client) Health(ctx context.Context) error {
	return c.exec(ctx, get("/healthz"))
}

// Ready returns nil if the manager can serve requests and, with needLeader, writes. It needs no token.
func (c *Client) Ready(ctx context.Context, needLeader bool) error {
	return c.exec(ctx, get("/readyz").param("leader", needLeader))
}

// OpenAPI returns the API's OpenAPI 3.1 document.
func (c *Client) OpenAPI(ctx context.Context) (json.RawMessage, error) {
	return call[json.RawMessage](ctx, c, get("/api/openapi.json"))
}

// Profile streams a pprof profile, such as heap. It requires the admin socket. The caller must close the stream.
func (c *Client) Profile(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.download(ctx, get("/kioscadmin/api/debug/{name}", name))
}

// CPUProfile profiles the manager for 1 to 60 seconds. It requires the admin socket. The caller must close the stream.
func (c *Client) CPUProfile(ctx context.Context, seconds int) (io.ReadCloser, error) {
	r := get("/kioscadmin/api/debug/cpu").param("seconds", seconds)
	r.extraTime = time.Minute
	return c.download(ctx, r)
}
