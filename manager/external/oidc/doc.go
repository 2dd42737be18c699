// Package oidc implements OpenID Connect: discovery, the authorization code flow with PKCE, claims and logout.
//
// A pending login is an Attempt, which the caller stores in the browser, so any manager can complete it. Accounts,
// sessions, cookies and the decision who may log in belong to the caller.
//
// Invariants:
//   - A Person comes only from an ID token with a valid signature, issuer, audience, nonce and lifetime, obtained for a
//     code that arrived with the same Attempt's state.
//   - Every request has a timeout and every response a size limit. A provider outage delays a caller by at most one
//     request timeout.
//   - Errors can be shown to users. Their causes are logged, without codes, tokens or secrets.
package oidc
