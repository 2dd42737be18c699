package client

import "context"

// PublicAccess says whether anyone can open a published version without an account.
type PublicAccess struct {
	Version      string `json:"version"` // UUID
	Title        string `json:"title"`
	Project      string `json:"project"`
	ProjectTitle string `json:"project_title"`
	URL          string `json:"url"`
	Public       bool   `json:"public"`
	Allowed      bool   `json:"allowed"` // by the site; otherwise public has no effect
	Visitors     int    `json:"visitors"`
	MaxVisitors  int    `json:"max_visitors"`
	Terms        string `json:"terms"`
	Issuer       string `json:"issuer"` // who made it public
	DatePublic   *Time  `json:"date_public"`
}

// PublicAccessInput holds the limits of a public version.
type PublicAccessInput struct {
	MaxVisitors Optional[int] `json:"max_visitors,omitzero"` // concurrent visitors
	Terms       string        `json:"terms"`                 // visitors must accept them
}

// PublicAccess returns whether a version is public.
func (c *Client) PublicAccess(ctx context.Context, version string) (PublicAccess, error) {
	return call[PublicAccess](ctx, c, get("/containers/api/public/{container}", version))
}

// MakePublic makes a version public, or replaces its limits.
func (c *Client) MakePublic(ctx context.Context, version string, in PublicAccessInput) (PublicAccess, error) {
	return call[PublicAccess](ctx, c, put("/containers/api/public/{container}", version).json(in))
}

// MakePrivate ends public access to a version.
func (c *Client) MakePrivate(ctx context.Context, version string) error {
	return c.exec(ctx, del("/containers/api/public/{container}", version))
}

// PublicVersions lists the site's public versions, for administrators.
func (c *Client) PublicVersions(ctx context.Context) ([]PublicAccess, error) {
	return call[[]PublicAccess](ctx, c, get("/containers/api/public-versions"))
}
