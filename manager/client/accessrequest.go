package client

import "context"

// AccessRequest is a user's pending request for a role in a project.
type AccessRequest struct {
	Project     string  `json:"project"`
	User        string  `json:"user"` // UUID
	Username    string  `json:"username"`
	Container   *string `json:"container"` // the app that the user tried to open, if any
	Message     string  `json:"message"`
	DateCreated Time    `json:"date_created"`
	DateExpire  Time    `json:"date_expire"`
}

// AccessApproval approves a request.
type AccessApproval struct {
	Role string `json:"role,omitempty"` // "project guest" by default
}

// AccessRequests lists a project's pending access requests.
func (c *Client) AccessRequests(ctx context.Context, project string) ([]AccessRequest, error) {
	return call[[]AccessRequest](ctx, c, get("/project/api/access-requests/list/{project}", project))
}

// ApproveAccess gives a requester a role.
func (c *Client) ApproveAccess(ctx context.Context, project, user string, in AccessApproval) error {
	return c.exec(ctx, post("/project/api/access-requests/approve/{project}/{user}", project, user).json(in))
}

// DeclineAccess declines a request.
func (c *Client) DeclineAccess(ctx context.Context, project, user string) error {
	return c.exec(ctx, post("/project/api/access-requests/decline/{project}/{user}", project, user))
}
