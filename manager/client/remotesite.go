package client

import (
	"context"
	"time"
)

// RemoteSite is a target site, which syncs projects from this one. Methods identify it by name or UUID.
type RemoteSite struct {
	ID          string    `json:"sodar_uuid"`
	Name        string    `json:"name"`
	URL         string    `json:"url"`
	Description string    `json:"description"`
	All         bool      `json:"all"`
	Given       int       `json:"given"`   // number of projects
	Revoked     int       `json:"revoked"` // number of projects
	CreatedAt   time.Time `json:"date_created"`
	Secret      string    `json:"secret,omitempty"` // only returned on creation
}

// RemoteSiteInput creates a target site.
type RemoteSiteInput struct {
	Name        string `json:"name"`
	URL         string `json:"url"`
	Description string `json:"description,omitempty"`
	All         bool   `json:"all,omitempty"` // grant all projects that have no level of their own
}

// RemoteSiteDetail is a target site with its access to each project.
type RemoteSiteDetail struct {
	Site     RemoteSite      `json:"site"`
	Projects []RemoteProject `json:"projects"`
}

// RemoteProject is a target site's access to a project.
type RemoteProject struct {
	ID        string `json:"sodar_uuid"`
	FullTitle string `json:"full_title"`
	Level     string `json:"level"`
}

// RemoteAccessInput changes a target site's access.
type RemoteAccessInput struct {
	Projects []string `json:"projects"`      // UUIDs or full titles
	Level    string   `json:"level"`         // READ_ROLES, REVOKED or NONE
	All      *bool    `json:"all,omitempty"` // nil keeps the current value
}

// RemoteSites lists the target sites.
func (c *Client) RemoteSites(ctx context.Context) ([]RemoteSite, error) {
	return call[[]RemoteSite](ctx, c, get("/kioscadmin/api/remote-sites/list"))
}

// RemoteSite returns a target site with its projects.
func (c *Client) RemoteSite(ctx context.Context, site string) (RemoteSiteDetail, error) {
	return call[RemoteSiteDetail](ctx, c, get("/kioscadmin/api/remote-sites/retrieve/{site}", site))
}

// CreateRemoteSite adds a target site.
func (c *Client) CreateRemoteSite(ctx context.Context, in RemoteSiteInput) (RemoteSite, error) {
	return call[RemoteSite](ctx, c, post("/kioscadmin/api/remote-sites/create").json(in))
}

// SetRemoteAccess changes a target site's access to projects.
func (c *Client) SetRemoteAccess(ctx context.Context, site string, in RemoteAccessInput) (RemoteSite, error) {
	return call[RemoteSite](ctx, c, post("/kioscadmin/api/remote-sites/give/{site}", site).json(in))
}

// DeleteRemoteSite deletes a target site and revokes its secret.
func (c *Client) DeleteRemoteSite(ctx context.Context, site string) error {
	return c.exec(ctx, del("/kioscadmin/api/remote-sites/delete/{site}", site))
}
