package client

import "context"

// Runtime is a template with which code can be deployed.
type Runtime struct {
	// Name selects it in a deployment.
	Name string `json:"name"`
	// Scope is "project", "site" or "built-in".
	Scope    string   `json:"scope"`
	Template Template `json:"template"`
}

// Runtimes lists a project's runtimes, without those that a template of the site or the project replaces.
func (c *Client) Runtimes(ctx context.Context, project string) ([]Runtime, error) {
	return call[[]Runtime](ctx, c, get("/containertemplates/api/runtimes/{project}", project))
}
