package client

import (
	"context"
	"time"
)

// CreatedToken is a new API token with its secret, which cannot be retrieved again.
type CreatedToken struct {
	Token
	Secret string `json:"token"`
}

// PasswordInput changes the caller's password.
type PasswordInput struct {
	OldPassword string `json:"old_password"`
	NewPassword string `json:"new_password"`
}

// Language is the language of a user's pages and emails.
type Language struct {
	Language string `json:"language"` // en or de; empty follows the browser
}

// Session is a browser login.
type Session struct {
	ID        string    `json:"id"`
	CreatedAt time.Time `json:"date_created"`
	UsedAt    time.Time `json:"last_used"` // accurate to a few minutes
	ExpiresAt time.Time `json:"expires"`   // if it stays idle
	Current   bool      `json:"current"`   // the session that made this request
}

// AcceptInviteInput identifies an invite.
type AcceptInviteInput struct {
	Secret string `json:"secret"` // the invite's link, or its last path segment
}

// AcceptedInvite names the project and the role of an invite.
type AcceptedInvite struct {
	Project string `json:"project"`
	Role    string `json:"role"`
}

// Tokens lists the caller's API tokens.
func (c *Client) Tokens(ctx context.Context) ([]Token, error) {
	return call[[]Token](ctx, c, get("/tokens/api/list"))
}

// CreateToken creates an API token for the caller. It expires no later than the client's own token.
func (c *Client) CreateToken(ctx context.Context, in TokenInput) (CreatedToken, error) {
	return call[CreatedToken](ctx, c, post("/tokens/api/create").json(in))
}

// DeleteToken revokes one of the caller's API tokens.
func (c *Client) DeleteToken(ctx context.Context, token string) error {
	return c.exec(ctx, del("/tokens/api/delete/{token}", token))
}

// ChangePassword changes the caller's password and ends all of the caller's sessions. API tokens stay valid.
func (c *Client) ChangePassword(ctx context.Context, in PasswordInput) error {
	return c.exec(ctx, post("/account/api/password").json(in))
}

// Language returns the caller's language.
func (c *Client) Language(ctx context.Context) (Language, error) {
	return call[Language](ctx, c, get("/account/api/language"))
}

// SetLanguage sets the caller's language.
func (c *Client) SetLanguage(ctx context.Context, in Language) (Language, error) {
	return call[Language](ctx, c, put("/account/api/language").json(in))
}

// Sessions lists the caller's browser logins, newest first.
func (c *Client) Sessions(ctx context.Context) ([]Session, error) {
	return call[[]Session](ctx, c, get("/account/api/sessions"))
}

// EndSession ends one of the caller's sessions.
func (c *Client) EndSession(ctx context.Context, session string) error {
	return c.exec(ctx, del("/account/api/sessions/{session}", session))
}

// EndSessions ends all of the caller's sessions.
func (c *Client) EndSessions(ctx context.Context) error {
	return c.exec(ctx, post("/account/api/logout-everywhere"))
}

// AcceptInvite gives the caller the role of an invite.
func (c *Client) AcceptInvite(ctx context.Context, in AcceptInviteInput) (AcceptedInvite, error) {
	return call[AcceptedInvite](ctx, c, post("/project/api/invites/accept").json(in))
}

// OwnAnnouncements lists the announcements that the caller has not dismissed.
func (c *Client) OwnAnnouncements(ctx context.Context) ([]OwnAnnouncement, error) {
	return call[[]OwnAnnouncement](ctx, c, get("/notices/api/announcements"))
}

// OwnAnnouncement is an announcement as every user sees it.
type OwnAnnouncement struct {
	ID      string `json:"sodar_uuid"`
	Message string `json:"message"`
}

// DismissAnnouncement hides an announcement from the caller.
func (c *Client) DismissAnnouncement(ctx context.Context, announcement string) error {
	return c.exec(ctx, post("/notices/api/dismiss/{announcement}", announcement))
}

// RestartOwnInstance requests a restart of the caller's instance of a per-user app.
func (c *Client) RestartOwnInstance(ctx context.Context, container string) error {
	return c.exec(ctx, post("/containers/api/own/{container}/restart", container))
}

// DeleteOwnInstance requests the deletion of the caller's instance of a per-user app.
func (c *Client) DeleteOwnInstance(ctx context.Context, container string) error {
	return c.exec(ctx, post("/containers/api/own/{container}/delete", container))
}
