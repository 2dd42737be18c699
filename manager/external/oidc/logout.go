package oidc

import (
	"context"
	"net/url"
	"time"

	"kiosc/cluster/fault"
)

// LogoutURL returns the page that ends a browser's session at the provider, or "" if none is known. It makes no
// request, so that logging out of Kiosc never waits for the provider.
func (c *Client) LogoutURL() string {
	c.mu.Lock()
	p := c.known
	c.mu.Unlock()
	var metadata struct {
		Endpoint string `json:"end_session_endpoint"`
	}
	if p == nil || p.Claims(&metadata) != nil {
		return ""
	}
	at, err := url.Parse(metadata.Endpoint)
	if err != nil || at.Scheme != "https" && at.Scheme != "http" {
		return ""
	}
	query := at.Query()
	query.Set("client_id", c.cfg.ClientID)
	at.RawQuery = query.Encode()
	return at.String()
}

// Logout is a provider's request to end sessions. At least one of Subject and Session is set.
type Logout struct {
	Issuer, Subject, Session string
	// Before excludes later logins, which a replayed token must not end. It allows for clock skew.
	Before time.Time
}

// VerifyLogout verifies a back-channel logout token.
func (c *Client) VerifyLogout(ctx context.Context, raw string) (Logout, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	p, err := c.provider(ctx)
	if err != nil {
		return Logout{}, err
	}
	missing := false
	token, err := p.verifier.VerifyLogout(context.WithValue(ctx, keysMissing{}, &missing), raw)
	switch {
	case missing:
		return Logout{}, c.unreachable()
	case err != nil:
		c.logger.Warn("a logout token was rejected", "error", clip(err.Error()))
		return Logout{}, errLogoutToken
	case token.IssuedAt.IsZero():
		return Logout{}, errLogoutToken
	}
	return Logout{p.issuer, token.Subject, token.SessionID, token.IssuedAt.Add(maxSkew)}, nil
}

var errLogoutToken = fault.New(fault.Invalid, "The logout token is invalid or has expired.")
