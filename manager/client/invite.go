package client

import "context"

// Invite is an invitation to a project.
type Invite struct {
	Email       string `json:"email"`
	Project     string `json:"project"`
	Role        string `json:"role"`
	Issuer      string `json:"issuer"` // user name
	DateCreated Time   `json:"date_created"`
	DateExpire  Time   `json:"date_expire"`
	Message     string `json:"message"`
	UUID        string `json:"sodar_uuid"`
	Link        string `json:"link,omitempty"` // URL; only returned if it is new and was not emailed
	Sent        bool   `json:"sent,omitempty"`
	Problem     string `json:"problem,omitempty"` // why the email was not sent
}

// InviteInput creates an invite.
type InviteInput struct {
	Email   string  `json:"email"`
	Role    string  `json:"role"`
	Message *string `json:"message"`
}

// Invites lists a project's open invites.
func (c *Client) Invites(ctx context.Context, project string) ([]Invite, error) {
	return call[[]Invite](ctx, c, get("/project/api/invites/list/{project}", project))
}

// Invite returns an open invite.
func (c *Client) Invite(ctx context.Context, invite string) (Invite, error) {
	return call[Invite](ctx, c, get("/project/api/invites/retrieve/{invite}", invite))
}

// CreateInvite invites a person to a project.
func (c *Client) CreateInvite(ctx context.Context, project string, in InviteInput) (Invite, error) {
	return call[Invite](ctx, c, post("/project/api/invites/create/{project}", project).json(in))
}

// ResendInvite renews an invite's URL and expiry.
func (c *Client) ResendInvite(ctx context.Context, invite string) (Invite, error) {
	return call[Invite](ctx, c, post("/project/api/invites/resend/{invite}", invite))
}

// RevokeInvite revokes an invite.
func (c *Client) RevokeInvite(ctx context.Context, invite string) error {
	return c.exec(ctx, post("/project/api/invites/revoke/{invite}", invite))
}
