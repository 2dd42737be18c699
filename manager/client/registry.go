package client

import "context"

// Registry is a project's login for an image registry, without its password.
type Registry struct {
	Host  string `json:"host"`
	User  string `json:"user"`
	SetBy string `json:"set_by"`
	SetAt Time   `json:"date_set"`
}

// RegistryInput is a login for an image registry.
type RegistryInput struct {
	Host     string `json:"host"`
	User     string `json:"user"`
	Password string `json:"password"`
}

// Registries lists a project's registry logins.
func (c *Client) Registries(ctx context.Context, project string) ([]Registry, error) {
	return call[[]Registry](ctx, c, get("/containers/api/registries/{project}", project))
}

// SetRegistry adds or replaces a project's login for a registry.
func (c *Client) SetRegistry(ctx context.Context, project string, in RegistryInput) (Registry, error) {
	return call[Registry](ctx, c, post("/containers/api/registries/{project}", project).json(in))
}

// DeleteRegistry deletes a project's login for a registry.
func (c *Client) DeleteRegistry(ctx context.Context, project, host string) error {
	return c.exec(ctx, del("/containers/api/registries/{project}/{host}", project, host))
}
