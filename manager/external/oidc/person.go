package oidc

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// maxSubject is the length of a subject that the standard allows, in bytes.
const maxSubject = 255

// damaged reports whether an identifier is unusable. JSON decoding replaces invalid UTF-8 and unpaired surrogates with
// U+FFFD, so different identifiers may have become equal.
func damaged(identifier string) bool { return strings.ContainsAny(identifier, "\x00\uFFFD") }

// Person is who has logged in at the provider.
type Person struct {
	// Issuer and Subject are who it is, for ever. The name may come to somebody else.
	Issuer, Subject string
	// Name is the user's name as the claim has it. The others are empty where the provider doesn't say them.
	Name, FullName, FirstName, LastName, Email string
	// Groups are those that the person is in; nil where no claim for them is set.
	Groups []string
	// Session is the provider's session ID (sid), if it has one.
	Session string
	// Partial means that the UserInfo endpoint failed, so empty names and an empty email address are unknown values.
	Partial bool
}

// claims are what the provider says of somebody.
type claims map[string]any

// person reads who somebody is from the ID token and, where that doesn't say everything, from the provider's user
// information. Where both say something the token counts.
func (c *Client) person(ctx context.Context, p *provider, token *oidc.IDToken, tokens *oauth2.Token) (Person, error) {
	said := claims{}
	if err := token.Claims(&said); err != nil {
		return Person{}, c.untrusted("the ID token is invalid", "error", err)
	}
	session, _ := said["sid"].(string)
	missing := func(name string) bool { return name != "" && said.at(name) == nil }
	required, partial := missing(c.cfg.UserNameClaim) || missing(c.cfg.GroupsClaim), false
	if p.UserInfoEndpoint() != "" && (required || missing("email") || said.fullName() == "") {
		more, err := c.userInfo(ctx, p, token, tokens, required)
		if err != nil {
			return Person{}, err
		}
		if partial = more == nil; !partial {
			maps.Copy(more, said)
			said = more
		}
	}
	name, _ := said.at(c.cfg.UserNameClaim).(string)
	who := Person{Issuer: p.issuer, Subject: token.Subject, Name: name, Session: session, Partial: partial,
		FullName: said.fullName(), FirstName: said.text("given_name"), LastName: said.text("family_name")}
	if strings.TrimSpace(name) == "" {
		c.logger.Error("login failed: the user name claim is missing or not a string", "claim",
			c.cfg.UserNameClaim,
			"claims", slices.Sorted(maps.Keys(said)))
		return Person{}, fault.New(fault.Unavailable, msg.New(
			"%s did not provide your user name. Contact an administrator, who can find details in the manager's "+
				"log.", c.cfg.Name))
	}
	if verified, known := said["email_verified"]; !known || verified == true || verified == "true" {
		who.Email = said.text("email")
	}
	if c.cfg.GroupsClaim == "" {
		return who, nil
	}
	if elsewhere, _ := said["_claim_names"].(map[string]any); elsewhere[c.cfg.GroupsClaim] != nil {
		c.logger.Error("login failed: the provider omitted the groups claim because the user has too many groups; "+
			"configure it to send fewer", "user", clip(who.Name))
		return Person{}, fault.New(fault.Unavailable, msg.New("%s did not provide your groups, so your roles cannot "+
			"be determined. Contact an administrator, who can find details in the manager's log.", c.cfg.Name))
	}
	var ok bool
	if who.Groups, ok = said.groups(c.cfg.GroupsClaim); !ok {
		return Person{}, c.untrusted("the groups claim has an unsupported format", "claim", c.cfg.GroupsClaim)
	}
	return who, nil
}

// userInfo returns nil claims if the request fails and they are not required.
func (c *Client) userInfo(ctx context.Context, p *provider, token *oidc.IDToken, tokens *oauth2.Token,
	required bool) (claims, error) {
	info, err := p.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil && !required {
		c.logger.Warn("the UserInfo request failed; the login uses only the ID token", "error", clip(err.Error()))
		return nil, nil
	}
	if unanswered(ctx, err) {
		c.logger.Warn("login failed: the UserInfo request failed", "error", err)
		return nil, c.unreachable()
	}
	if err != nil {
		return nil, c.untrusted("the UserInfo request failed", "error", clip(err.Error()))
	}
	if info.Subject != token.Subject {
		return nil, c.untrusted("the UserInfo subject does not match the ID token")
	}
	said := claims{}
	if err := info.Claims(&said); err != nil {
		return nil, c.untrusted("the UserInfo response is invalid", "error", err)
	}
	return said, nil
}

// at is the claim of a name; nil for none.
func (s claims) at(name string) any {
	if v, ok := s[name]; ok {
		return v
	}
	outer, inner, dotted := strings.Cut(name, ".")
	within, ok := s[outer].(map[string]any)
	if !dotted || !ok {
		return nil
	}
	return claims(within).at(inner)
}

// text is a claim as text, without blanks around it; empty where it is missing or something else.
func (s claims) text(name string) string {
	text, _ := s.at(name).(string)
	return strings.TrimSpace(text)
}

func (s claims) fullName() string {
	if name := s.text("name"); name != "" {
		return name
	}
	return strings.TrimSpace(s.text("given_name") + " " + s.text("family_name"))
}

// groups reads a claim of groups, which providers write as a list, as one text, or as an object whose keys they are.
// No claim is no group.
func (s claims) groups(name string) (groups []string, ok bool) {
	groups = []string{}
	switch v := s.at(name).(type) {
	case nil:
	case string:
		groups = append(groups, v)
	case map[string]any:
		groups = slices.AppendSeq(groups, maps.Keys(v))
	case []any:
		for _, one := range v {
			text, isText := one.(string)
			if !isText {
				return nil, false
			}
			groups = append(groups, text)
		}
	default:
		return nil, false
	}
	groups = slices.DeleteFunc(groups, func(g string) bool { return g == "" || damaged(g) })
	slices.Sort(groups)
	return slices.Compact(groups), true
}
