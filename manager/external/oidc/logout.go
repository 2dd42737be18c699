package oidc

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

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
	if missing {
		return Logout{}, c.unreachable()
	}
	if err == nil {
		err = c.checkLogout(token)
	}
	if err != nil {
		c.logger.Warn("logout token rejected", "error", clip(err.Error()))
		return Logout{}, errLogoutToken
	}
	return Logout{p.issuer, token.Subject, token.SessionID, token.IssuedAt.Add(maxSkew)}, nil
}

// checkLogout adds the checks that the library leaves to its caller.
func (c *Client) checkLogout(token *oidc.LogoutToken) error {
	var claims struct {
		Events struct {
			Logout *struct{} `json:"http://schemas.openid.net/event/backchannel-logout"`
		}
	}
	switch {
	case token.IssuedAt.IsZero() || token.IssuedAt.After(time.Now().Add(maxSkew)):
		return errors.New("its iat claim is missing or in the future; check the clocks")
	case !c.isAddressee(token.Audience, token.Claims):
		return errors.New("it was issued for another client")
	case token.Claims(&claims) != nil || claims.Events.Logout == nil:
		return errors.New("its logout event is not an object")
	}
	return nil
}

var errLogoutToken = fault.New(fault.Invalid, "The logout token is invalid or has expired.")
