package importer

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/importer/dump"
)

// firstUser is the name of the first user of every cluster, whose place the one of the original takes.
const firstUser = "admin"

func (m *importRun) user(ctx context.Context, u *dump.User) error {
	id := string(u.UUID)
	in := state.ImportedUser{User: state.User{ID: id, Name: u.Name, FullName: u.FullName, FirstName: u.FirstName,
		LastName: u.LastName, Email: u.Email, AuthType: authType(u.Groups), Superuser: u.Superuser, Active: u.Active,
		CreatedAt: u.Created.Time, AdditionalEmails: u.Emails}}
	m.users[u.UUID] = u.Name
	replaces := false
	if u.Name == firstUser {
		err := m.into.View(func(tx *state.Tx) error {
			first, ok, err := tx.UserByName(firstUser)
			if ok && !tx.IsImported("user", first.ID) && first.ID != id {
				in.Replaces = first.ID
			}
			replaces = in.Replaces != "" || first.ID == id
			return err
		})
		if err != nil {
			return err
		}
	}
	var notes []string
	if in.Auth() == state.AuthLocal {
		in.PasswordHash, notes = password(u, replaces)
	}
	if len(in.AdditionalEmails) > state.MaxAdditionalEmails {
		in.AdditionalEmails = in.AdditionalEmails[:state.MaxAdditionalEmails]
		notes = append(notes, "Only the first "+itoa(state.MaxAdditionalEmails)+" additional email addresses are kept.")
	}
	if len(u.OpenID) > 0 {
		if in.Subject = m.subject(u.OpenID); in.Subject == "" {
			notes = append(notes, "The export does not identify the OpenID provider as the one that this site uses. "+
				"The account will be linked to the next person who logs in there with this user name.")
		}
	}
	return m.add(ctx, newItem("user", id, u.Name, 1000, notes), func(c *state.Imported) {
		c.Users = append(c.Users, in)
	})
}

// authType is how somebody with these groups logs in.
func authType(groups []string) state.AuthType {
	switch {
	case len(groups) == 0 || slices.Contains(groups, "system"):
		return state.AuthLocal
	case slices.Contains(groups, "oidc"):
		return state.AuthOIDC
	}
	return state.AuthLDAP
}

// password is the hash of a user with a password of Kiosc's own, who may take the place of the first one.
func password(u *dump.User, first bool) (hash string, notes []string) {
	remedy := "Set a password with \"kiosc user passwd " + u.Name + "\"."
	if first {
		remedy = "The current password of " + firstUser + " in this cluster is kept."
	}
	switch {
	case u.Password == "" || strings.HasPrefix(u.Password, "!"):
		if u.Active {
			notes = append(notes, "The user has no password. "+remedy)
		}
		return "", notes
	case auth.CheckHash(u.Password) != nil:
		return "", append(notes, "The password hash has an unsupported format. "+remedy)
	case first:
		notes = append(notes, "The user replaces this cluster's "+firstUser+" and keeps the password from the "+
			"original Kiosc.")
	}
	return u.Password, notes
}

// subject is who somebody is at this site's provider; empty where that isn't known.
func (m *importRun) subject(known []dump.OpenID) string {
	for _, at := range known {
		var claims struct {
			Issuer string `json:"iss"`
		}
		text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(at.Claims, "="))
		if err == nil && json.Unmarshal(text, &claims) == nil && m.cfg.Issuer != "" &&
			strings.TrimSuffix(claims.Issuer, "/") == strings.TrimSuffix(m.cfg.Issuer, "/") {
			return claims.Issuer + "#" + at.Subject
		}
	}
	return ""
}

func (m *importRun) token(ctx context.Context, t *dump.Token) error {
	hash, err := hex.DecodeString(t.SHA512)
	name := t.Label
	if name == "" {
		name = "API token"
	}
	id := uuid.NewSHA1(uuid.Nil, []byte(t.SHA512)).String()
	switch {
	case err != nil || len(hash) != sha512.Size:
		m.report.leftOut("token", id, name, "Its hash is invalid.")
		return nil
	case !t.Expires.IsZero() && t.Expires.Before(m.now):
		m.report.leftOut("token", id, name, "It has expired.")
		m.report.ExpiredTokens++
		return nil
	}
	in := state.Token{ID: id, Hash: hash, User: string(t.User), Name: name, CreatedAt: t.Created.Time,
		ExpiresAt: t.Expires.Time, Scope: state.ScopeAll}
	return m.add(ctx, newItem("token", id, name, 500, nil), func(c *state.Imported) {
		c.Tokens = append(c.Tokens, in)
	})
}
