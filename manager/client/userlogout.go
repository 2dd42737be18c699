package client

import "context"

// LogoutResult reports the effect of logging a user out everywhere.
type LogoutResult struct {
	Sessions int `json:"sessions"` // browser sessions that were ended
	Tokens   int `json:"tokens"`   // API tokens that remain valid
}

// LogOutAccount ends all browser sessions of a user, identified by name or UUID. API tokens remain valid.
func (c *Client) LogOutAccount(ctx context.Context, user string) (LogoutResult, error) {
	return call[LogoutResult](ctx, c, post("/kioscadmin/api/users/logout/{user}", user))
}
