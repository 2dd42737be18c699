package client

import "context"

// Member is a user with a role in a project.
type Member struct {
	User          User    `json:"user"`
	Active        bool    `json:"is_active"`
	Role          string  `json:"role"`           // the highest of the member's roles
	Assignment    *string `json:"assignment"`     // nil if no role is assigned in the project itself
	ByGroup       *string `json:"by_group"`       // role from a directory group
	Inherited     *string `json:"inherited"`      // role from a category
	InheritedFrom *string `json:"inherited_from"` // that category
}

// RoleAssignment assigns a role to a user.
type RoleAssignment struct {
	Role      string `json:"role"`
	User      any    `json:"user"` // UUID; in a Project before API version 2.0, a User
	Project   string `json:"project,omitempty"`
	Inherited bool   `json:"inherited"`
	UUID      string `json:"sodar_uuid"`
}

// RoleInput creates or updates a role assignment.
type RoleInput struct {
	Role string `json:"role"`           // such as "project guest"
	User string `json:"user,omitempty"` // UUID; cannot be changed
}

// TransferInput transfers the ownership of a project.
type TransferInput struct {
	NewOwner string  `json:"new_owner"` // user name
	OldRole  *string `json:"old_owner_role"`
}

// Members lists a project's members, highest role first.
func (c *Client) Members(ctx context.Context, project string) ([]Member, error) {
	return call[[]Member](ctx, c, get("/project/api/roles/list/{project}", project))
}

// CreateRole adds a member to a project.
func (c *Client) CreateRole(ctx context.Context, project string, in RoleInput) (RoleAssignment, error) {
	return call[RoleAssignment](ctx, c, post("/project/api/roles/create/{project}", project).json(in))
}

// UpdateRole changes a member's role.
func (c *Client) UpdateRole(ctx context.Context, assignment string, in RoleInput) (RoleAssignment, error) {
	return call[RoleAssignment](ctx, c, patch("/project/api/roles/update/{assignment}", assignment).json(in))
}

// DeleteRole removes a member from a project.
func (c *Client) DeleteRole(ctx context.Context, assignment string) error {
	return c.exec(ctx, del("/project/api/roles/destroy/{assignment}", assignment))
}

// TransferOwnership makes another member the owner of a project.
func (c *Client) TransferOwnership(ctx context.Context, project string, in TransferInput) error {
	return c.exec(ctx, post("/project/api/roles/owner-transfer/{project}", project).json(in))
}
