package client

import (
	"context"
	"time"
)

// DeviceLoginInput requests an API token, which a user then approves in a browser.
type DeviceLoginInput struct {
	Device string `json:"device"` // host name, shown to the user
	TTL    int64  `json:"ttl"`    // of the token, in seconds; 0 for no expiry
	Scope  string `json:"scope"`  // read, operate or all (default)
}

// DeviceLogin is a request that waits for approval.
type DeviceLogin struct {
	DeviceCode      string `json:"device_code"` // secret, for polling
	UserCode        string `json:"user_code"`   // the user compares it with the approval page
	VerificationURL string `json:"verification_url"`
	ExpiresIn       int    `json:"expires_in"` // seconds
}

// DevicePollInput identifies a device login.
type DevicePollInput struct {
	DeviceCode string `json:"device_code"`
}

// DeviceLoginResult holds the token once the request is approved.
type DeviceLoginResult struct {
	Approved  bool       `json:"approved"`
	Token     string     `json:"token,omitempty"`
	Username  string     `json:"username,omitempty"`
	ExpiresAt *time.Time `json:"expires,omitempty"`
}

// StartDeviceLogin starts a device login. It needs no token.
func (c *Client) StartDeviceLogin(ctx context.Context, in DeviceLoginInput) (DeviceLogin, error) {
	return call[DeviceLogin](ctx, c, post("/api/auth/device/start").json(in))
}

// PollDeviceLogin checks a device login once. It fails with 403 after a denial, and with 409 after expiry.
func (c *Client) PollDeviceLogin(ctx context.Context, in DevicePollInput) (DeviceLoginResult, error) {
	return call[DeviceLoginResult](ctx, c, post("/api/auth/device/poll").json(in))
}
