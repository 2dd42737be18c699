package client

import (
	"context"
	"net/http"
	"time"
)

// Token is an API token without its secret.
type Token struct {
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	Scope     string     `json:"scope"`
	Project   string     `json:"project,omitempty"`
	CreatedAt time.Time  `json:"date_created"`
	ExpiresAt *time.Time `json:"expires,omitempty"`
	UsedAt    *time.Time `json:"last_used,omitempty"` // accurate to a few minutes
}

// TokenInput creates an API token.
type TokenInput struct {
	Name    string `json:"name"`
	TTL     int64  `json:"ttl"`     // seconds; 0 for no expiry
	Scope   string `json:"scope"`   // read, operate or all (default)
	Project string `json:"project"` // restricts the token to one project
}

// Secret is the value of an API token or a join token.
type Secret struct {
	Token string `json:"token"`
}

// LoginToken is an API token issued for a password.
type LoginToken struct {
	Expiry *Time  `json:"expiry"`
	Token  string `json:"token"`
}

// RenewTokenInput describes the token that replaces a user's tokens.
type RenewTokenInput struct {
	Expiry int64  `json:"expiry"` // hours; 0 for no expiry
	Label  string `json:"sodar_label"`
}

// RenewedToken is the token that has replaced a user's tokens.
type RenewedToken struct {
	LoginToken
	Deleted int    `json:"delete_count"`
	Label   string `json:"sodar_label"`
	User    string `json:"user_uuid"`
}

// UserTokens lists the API tokens of a user, identified by name or UUID.
func (c *Client) UserTokens(ctx context.Context, user string) ([]Token, error) {
	return call[[]Token](ctx, c, get("/kioscadmin/api/tokens/list/{user}", user))
}

// CreateUserToken creates an API token for a user, identified by name or UUID.
func (c *Client) CreateUserToken(ctx context.Context, user string, in TokenInput) (Secret, error) {
	return call[Secret](ctx, c, post("/kioscadmin/api/tokens/create/{user}", user).json(in))
}

// DeleteUserToken deletes an API token of a user, identified by name or UUID.
func (c *Client) DeleteUserToken(ctx context.Context, user, token string) error {
	return c.exec(ctx, del("/kioscadmin/api/tokens/delete/{user}/{token}", user, token))
}

// Login creates an API token that is valid for ten hours. It does not change the client's token.
func (c *Client) Login(ctx context.Context, username, password string) (LoginToken, error) {
	return call[LoginToken](ctx, c, post("/api/auth/login/").basicAuth(username, password))
}

// RenewToken creates an API token and deletes all other tokens of the user.
func (c *Client) RenewToken(ctx context.Context, username, password string, in RenewTokenInput) (RenewedToken, error) {
	return call[RenewedToken](ctx, c, post("/tokens/api/login").basicAuth(username, password).json(in))
}

// Logout deletes the client's API token.
func (c *Client) Logout(ctx context.Context) error {
	return c.exec(ctx, post("/api/auth/logout/"))
}

// LogoutAll deletes all API tokens of the caller.
func (c *Client) LogoutAll(ctx context.Context) error {
	return c.exec(ctx, post("/api/auth/logoutall/"))
}

func (r *request) basicAuth(username, password string) *request {
	(&http.Request{Header: r.header}).SetBasicAuth(username, password)
	return r
}
