package client

import "context"

// BuiltInTemplates lists the templates that are part of Kiosc. No other list includes them.
func (c *Client) BuiltInTemplates(ctx context.Context) ([]Template, error) {
	return call[[]Template](ctx, c, get("/containertemplates/api/builtin"))
}

// BuiltInTemplatesFor is BuiltInTemplates with volume names that no container of the project uses.
func (c *Client) BuiltInTemplatesFor(ctx context.Context, project string) ([]Template, error) {
	return call[[]Template](ctx, c, get("/containertemplates/api/builtin/{project}", project))
}
