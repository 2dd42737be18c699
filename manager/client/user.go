package client

import (
	"context"
	"time"
)

// User is a user as other users see one.
type User struct {
	Username  string   `json:"username"`
	Name      string   `json:"name"`
	Email     string   `json:"email"`
	Emails    []string `json:"additional_emails"`
	Superuser bool     `json:"is_superuser"`
	AuthType  string   `json:"auth_type"`
	UUID      string   `json:"sodar_uuid"`
}

// CurrentUser is the caller. Over the admin socket, it is a superuser without a name.
type CurrentUser struct {
	User
	SiteURL string `json:"site_url"`
	// Token is nil if the request has no API token.
	Token *TokenLimits `json:"token"`
}

// TokenLimits are the restrictions of an API token.
type TokenLimits struct {
	Scope     string     `json:"scope"`
	Project   string     `json:"project,omitempty"`
	ExpiresAt *time.Time `json:"expires,omitempty"`
}

// Account is a user as administrators see one.
type Account struct {
	ID             string    `json:"sodar_uuid"`
	Name           string    `json:"username"`
	FullName       string    `json:"name"`
	Email          string    `json:"email"`
	Superuser      bool      `json:"is_superuser"`
	Active         bool      `json:"is_active"`
	AuthType       string    `json:"auth_type"`
	CreatedAt      time.Time `json:"date_created"`
	DirectoryID    string    `json:"directory_id,omitempty"`    // the bound LDAP entry
	DecisionNeeded bool      `json:"decision_needed,omitempty"` // an administrator must bind or retire the user
	FormerName     string    `json:"former_username,omitempty"` // of a retired user
	Password       string    `json:"password,omitempty"`        // only returned when it is generated

	// LastLogin is the last login in a browser. If it is nil and NeverLoggedIn is false, it is unknown.
	LastLogin     *time.Time `json:"last_login,omitempty"`
	NeverLoggedIn bool       `json:"never_logged_in,omitempty"`
}

// AccountInput creates or updates an account. Nil fields are not changed.
type AccountInput struct {
	Name             string  `json:"username"`
	FullName         *string `json:"name,omitempty"`
	Email            *string `json:"email,omitempty"`
	Superuser        *bool   `json:"is_superuser,omitempty"`
	Active           *bool   `json:"is_active,omitempty"`
	Password         *string `json:"password,omitempty"`
	GeneratePassword bool    `json:"generate_password,omitempty"`
}

// RelinkInput selects one user or all users to unlink from the OpenID provider.
type RelinkInput struct {
	Name string `json:"username,omitempty"`
	All  bool   `json:"all,omitempty"`
}

// RelinkResult counts the unlinked users.
type RelinkResult struct {
	Users int `json:"users"`
}

// BindInput selects the users to bind to directory entries.
type BindInput struct {
	Name        string `json:"username,omitempty"`
	To          string `json:"to,omitempty"`           // the entry's user name, if it differs
	DirectoryID string `json:"directory_id,omitempty"` // optional; if the entry's ID differs, nothing is bound
	All         bool   `json:"all,omitempty"`          // all active users who need a decision
	DryRun      bool   `json:"dry_run,omitempty"`
}

// Binding compares a user, before the change, with a directory entry.
type Binding struct {
	User    Account        `json:"user"`
	Entry   DirectoryEntry `json:"entry"`
	Retires string         `json:"retires,omitempty"` // name of the entry's current user
	Error   string         `json:"error,omitempty"`   // why BindInput.All skipped this user
}

// DirectoryEntry is an LDAP entry.
type DirectoryEntry struct {
	ID       string `json:"directory_id"`
	Name     string `json:"username"`
	FullName string `json:"name"`
	Email    string `json:"email"`
	DN       string `json:"dn"`
}

// Users lists the active users.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	return call[[]User](ctx, c, get("/project/api/users/list"))
}

// User returns an active user.
func (c *Client) User(ctx context.Context, user string) (User, error) {
	return call[User](ctx, c, get("/project/api/users/{user}", user))
}

// CurrentUser returns the caller.
func (c *Client) CurrentUser(ctx context.Context) (CurrentUser, error) {
	return call[CurrentUser](ctx, c, get("/project/api/users/current"))
}

// Accounts lists all users, including deactivated ones.
func (c *Client) Accounts(ctx context.Context) ([]Account, error) {
	return call[[]Account](ctx, c, get("/kioscadmin/api/users/list"))
}

// CreateAccount creates a local user. If the password is nil, one is generated.
func (c *Client) CreateAccount(ctx context.Context, in AccountInput) (Account, error) {
	return call[Account](ctx, c, post("/kioscadmin/api/users/create").json(in))
}

// UpdateAccount changes a user, identified by name or UUID.
func (c *Client) UpdateAccount(ctx context.Context, user string, in AccountInput) (Account, error) {
	return call[Account](ctx, c, patch("/kioscadmin/api/users/update/{user}", user).json(in))
}

// RelinkAccounts unlinks users from the OpenID provider.
func (c *Client) RelinkAccounts(ctx context.Context, in RelinkInput) (RelinkResult, error) {
	return call[RelinkResult](ctx, c, post("/kioscadmin/api/users/relink").json(in))
}

// BindAccounts binds LDAP users to directory entries.
func (c *Client) BindAccounts(ctx context.Context, in BindInput) ([]Binding, error) {
	return call[[]Binding](ctx, c, post("/kioscadmin/api/users/bind").json(in))
}

// RetireAccount deactivates an LDAP user, identified by name or UUID, and frees the name.
func (c *Client) RetireAccount(ctx context.Context, user string) (Account, error) {
	return call[Account](ctx, c, post("/kioscadmin/api/users/retire/{user}", user))
}
