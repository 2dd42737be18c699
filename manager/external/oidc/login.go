package oidc

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
)

// maxSkew is by how much the provider's clock may differ from this machine's.
const maxSkew = 2 * time.Minute

// Attempt is a login under way. It belongs to the browser in which it has begun, and no other may ever show it.
type Attempt struct {
	State, Nonce string
	// Verifier is PKCE's secret, of which the provider has seen the hash.
	Verifier string
	// Redirect is where the provider sends the browser back to.
	Redirect string
}

// Begin returns a new attempt, and the address at the provider to which its browser has to go.
func (c *Client) Begin(ctx context.Context, redirect string) (a Attempt, to string, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	p, err := c.provider(ctx)
	if err != nil {
		return a, "", err
	}
	a = Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Redirect: redirect}
	return a, c.oauth(p, redirect).AuthCodeURL(a.State, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)),
		nil
}

func (c *Client) oauth(p *provider, redirect string) *oauth2.Config {
	endpoint := p.Endpoint()
	endpoint.AuthStyle = p.style
	return &oauth2.Config{
		ClientID:     c.cfg.ClientID,
		ClientSecret: c.cfg.Secret,
		Endpoint:     endpoint,
		RedirectURL:  redirect,
		Scopes:       append([]string{oidc.ScopeOpenID}, c.cfg.Scopes...),
	}
}

// Return is what the provider has sent the browser back with.
type Return struct {
	State, Code, Issuer string
	// Error and Description say why the provider let nobody in; empty where it did.
	Error, Description string
}

// ErrStale is the answer to a login that isn't under way in this browser.
var ErrStale = fault.New(fault.Unauthenticated, "This login attempt has expired, was already used, or was started in "+
	"another browser or window. Log in again.")

// Finish finds out who has come back from the provider.
func (c *Client) Finish(ctx context.Context, a Attempt, r Return) (Person, error) {
	if subtle.ConstantTimeCompare([]byte(a.State), []byte(r.State)) != 1 || a.State == "" {
		return Person{}, ErrStale
	}
	if r.Error != "" {
		return Person{}, c.denied(r)
	}
	if r.Code == "" {
		return Person{}, ErrStale
	}
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	default:
		return Person{}, fault.New(fault.TooMany, "Too many logins are in progress. Try again in a few seconds.")
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, c.http), exchangeTimeout)
	defer cancel()
	p, err := c.provider(ctx)
	if err != nil {
		return Person{}, err
	}
	if r.Issuer != "" && r.Issuer != p.issuer || r.Issuer == "" && p.saysIss {
		return Person{}, c.untrusted("the callback names a different issuer", "issuer", r.Issuer)
	}
	tokens, err := c.oauth(p, a.Redirect).Exchange(ctx, r.Code, oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return Person{}, c.notExchanged(err)
	}
	token, err := c.verify(ctx, p, a, tokens)
	if err != nil {
		return Person{}, err
	}
	return c.person(ctx, p, token, tokens)
}

// denied is why the provider has let nobody in.
func (c *Client) denied(r Return) error {
	c.logger.Warn("OpenID provider rejected a login", "code", clip(r.Error), "description", clip(r.Description))
	switch r.Error {
	case "access_denied":
		return fault.New(fault.Forbidden, msg.New("%s denied access, or you canceled the login. If you should have "+
			"access, contact its administrators.", c.cfg.Name))
	case "login_required", "interaction_required", "consent_required", "account_selection_required":
		return fault.New(fault.Unauthenticated,
			msg.New("%s requires you to log in there first. Log in again.", c.cfg.Name))
	case "server_error", "temporarily_unavailable":
		return c.unreachable()
	}
	return c.misconfigured()
}

// notExchanged is why the provider gave nothing for a code.
func (c *Client) notExchanged(err error) error {
	var refused *oauth2.RetrieveError
	if !errors.As(err, &refused) {
		c.logger.Warn("login failed: the OpenID provider did not respond", "error", err)
		return c.unreachable()
	}
	// What else is in the answer isn't for the log.
	c.logger.Warn("login failed: the OpenID provider returned no token", "status", refused.Response.StatusCode,
		"code", clip(refused.ErrorCode), "description", clip(refused.ErrorDescription))
	switch {
	case refused.ErrorCode == "invalid_grant":
		return ErrStale
	case refused.ErrorCode == "temporarily_unavailable":
		return c.unreachable()
	}
	return c.misconfigured()
}

// misconfigured is the answer where the provider doesn't take Kiosc for one of its own.
func (c *Client) misconfigured() error {
	return fault.New(fault.Unavailable, msg.New("%s does not accept logins for this site. Contact an administrator, "+
		"who can find details in the manager's log.", c.cfg.Name))
}

// untrusted is the answer to what the provider should never have said.
func (c *Client) untrusted(cause string, details ...any) error {
	c.logger.Error("login failed: "+cause, details...)
	return fault.New(fault.Unavailable, msg.New("The response from %s could not be verified, so you were not logged "+
		"in. Contact an administrator, who can find details in the manager's log.", c.cfg.Name))
}

func (c *Client) wrongClock(token, here time.Time) error {
	c.logger.Error("login failed: clock skew between the OpenID provider and this machine, or the token lifetime is "+
		"too short", "token", token.UTC(), "here", here.UTC())
	return fault.New(fault.Unavailable, msg.New("Login failed because the clocks of %s and this site are out of "+
		"sync. Contact an administrator.", c.cfg.Name))
}

// verify checks the ID token that came for a code of this attempt.
func (c *Client) verify(ctx context.Context, p *provider, a Attempt, tokens *oauth2.Token) (*oidc.IDToken, error) {
	raw, ok := tokens.Extra("id_token").(string)
	if !ok {
		return nil, c.untrusted("the OpenID provider returned no ID token")
	}
	missing := false
	token, err := p.verifier.Verify(context.WithValue(ctx, keysMissing{}, &missing), raw)
	here := time.Now()
	var expired *oidc.TokenExpiredError
	switch {
	case errors.As(err, &expired):
		return nil, c.wrongClock(expired.Expiry, here)
	case missing:
		c.logger.Warn("login failed: the OpenID provider's signing keys could not be fetched", "error", err)
		return nil, c.unreachable()
	case err != nil:
		return nil, c.untrusted("the ID token is invalid", "error", err)
	case token.IssuedAt.After(here.Add(maxSkew)):
		return nil, c.wrongClock(token.IssuedAt, here)
	case subtle.ConstantTimeCompare([]byte(token.Nonce), []byte(a.Nonce)) != 1:
		return nil, c.untrusted("the ID token's nonce does not match this login")
	case token.Subject == "" || len(token.Subject) > maxSubject || damaged(token.Subject):
		return nil, c.untrusted("the ID token has no subject")
	}
	if !c.isAddressee(token.Audience, token.Claims) {
		return nil, c.untrusted("the ID token was issued for another client", "audience", fmt.Sprint(token.Audience))
	}
	if token.AccessTokenHash != "" {
		if err := token.VerifyAccessToken(tokens.AccessToken); err != nil {
			return nil, c.untrusted("the access token does not match the ID token", "error", err)
		}
	}
	return token, nil
}

// maxLogged bounds what a stranger can have written into one line of the log, in bytes.
const maxLogged = 300

func clip(text string) string { return human.Sanitize(text[:min(len(text), maxLogged)]) }

// isAddressee reports whether a token that has Kiosc in its audience was also issued for it.
func (c *Client) isAddressee(audience []string, claims func(any) error) bool {
	var party struct {
		Authorized *string `json:"azp"`
	}
	if claims(&party) != nil {
		return false
	}
	if party.Authorized == nil {
		return len(audience) == 1
	}
	return *party.Authorized == c.cfg.ClientID
}
