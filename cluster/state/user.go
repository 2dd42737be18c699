package state

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/validate"
)

var bucketUsers = bucket("users") // user id → User

// User is a person, or a program that acts for one.
type User struct {
	ID           string
	Name         string // unique but for its case; what the person types at login
	FullName     string
	FirstName    string
	LastName     string
	Email        string
	PasswordHash string // argon2id in PHC form; empty for who can't log in by a password of Kiosc's own
	// AuthType says who knows the user's password; empty for AuthLocal.
	AuthType  AuthType
	Groups    []string // of the directory, as it names them
	Superuser bool     // may do everything
	// SuperuserByGroup says that only a group of a directory makes the user a superuser.
	SuperuserByGroup bool
	Active           bool
	// Gone says that the user isn't active because the directory doesn't have them any more.
	Gone bool
	// Subject is who the user is at an OpenID provider, whatever the name; empty where only the name counts.
	Subject   string
	CreatedAt time.Time
	// Upstream says that the user comes from an upstream site, where alone names and mail addresses are changed.
	// UpstreamGroups are the groups there, UpstreamInactive says that only that site has made the user inactive.
	Upstream         bool
	UpstreamGroups   []string
	UpstreamInactive bool
	// AdditionalEmails are the user's further mail addresses.
	AdditionalEmails []string
	// Language is that of pages and mails, such as de; empty for the one that the browser asks for.
	Language string `cbor:",omitempty"`
	// DirectoryID is the permanent ID of an LDAP user's entry, with the domain; empty until the user is bound.
	DirectoryID string `cbor:",omitempty"`
	// Retired means that Name is a placeholder, because the user's name went to another directory entry. FormerName is
	// the last name before the current one that was not a placeholder.
	Retired    bool   `cbor:",omitempty"`
	FormerName string `cbor:",omitempty"`
	// UpstreamID is the upstream site's UUID of a user who is NamedByDirectory, and whose name may differ there.
	UpstreamID string `cbor:",omitempty"`
}

// hasEmail tells whether a mail address is the user's.
func (u *User) hasEmail(address string) bool {
	return address != "" && slices.ContainsFunc(append([]string{u.Email}, u.AdditionalEmails...),
		func(own string) bool { return sameAddress(own, address) })
}

// sameAddress compares mail addresses whatever the case of their ASCII letters. For others it would take a table of
// Unicode's, which managers built with different versions of Go don't share.
func sameAddress(a, b string) bool {
	lower := func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			r += 'a' - 'A'
		}
		return r
	}
	return strings.Map(lower, a) == strings.Map(lower, b)
}

// AuthType says who knows a user's password.
type AuthType string

// The ways to log in, as SODAR names them.
const (
	AuthLocal AuthType = "LOCAL"
	AuthLDAP  AuthType = "LDAP"
	AuthOIDC  AuthType = "OIDC"
)

// Auth is AuthType with its default.
func (u *User) Auth() AuthType { return cmp.Or(u.AuthType, AuthLocal) }

// Validate checks the rules that hold for every user.
func (u *User) Validate(level FeatureLevel) error {
	f := validate.New(level)
	if !ValidName(u.Name, u.Auth(), level) {
		f.Add("username", "A user name must have 1 to 150 letters, digits or the characters . _ @ + - and start with "+
			"a letter or digit.")
	}
	validate.Text(f, "name", u.FullName, 255)
	validate.Text(f, "first_name", u.FirstName, 150)
	validate.Text(f, "last_name", u.LastName, 150)
	validate.Text(f, "email", u.Email, 254)
	for _, email := range u.AdditionalEmails {
		validate.Text(f, "additional_emails", email, 254)
	}
	return f.Err()
}

// UserCreated adds a user.
type UserCreated struct {
	User User
}

func (c *UserCreated) apply(tx *Tx) (any, error) {
	if err := c.User.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if err := tx.freeUserName(&c.User); err != nil {
		return nil, err
	}
	return nil, errors.Join(tx.nameUser(&c.User), tx.putUser(c.User.unbound()),
		tx.setLastLogin(c.User.ID, time.Time{}))
}

// UserChanged changes of a user what isn't nil. A new password, and deactivation, end the user's sessions.
type UserChanged struct {
	ID              string
	FullName, Email *string
	PasswordHash    *string
	Superuser       *bool
	Active          *bool
	// Keep is the hash of a session that stays; nil for none.
	Keep []byte
}

// apply returns the changed User.
func (c *UserChanged) apply(tx *Tx) (any, error) {
	old, ok, err := tx.User(c.ID)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such user.")
	}
	u := old
	set(&u.FullName, c.FullName)
	set(&u.Email, c.Email)
	set(&u.PasswordHash, c.PasswordHash)
	if c.Superuser != nil {
		u.Superuser, u.SuperuserByGroup = *c.Superuser, false
	}
	if c.Active != nil {
		u.Active, u.Gone = *c.Active, false
	}
	if err := u.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	if err := tx.keepASuperuser(&old, &u); err != nil {
		return nil, err
	}
	if u.Email != old.Email {
		if err := tx.dropEmailClaim(u.ID); err != nil {
			return nil, err
		}
	}
	if c.PasswordHash != nil || !u.Active {
		if err := tx.forgetSessions(u.ID, c.Keep); err != nil {
			return nil, err
		}
	}
	return u, tx.putUser(u)
}

func set[T any](field, to *T) {
	if to != nil {
		*field = *to
	}
}

// keepASuperuser refuses a change after which nobody could change anything any more.
func (tx *Tx) keepASuperuser(old, u *User) error {
	if !old.Superuser || !old.Active || u.Superuser && u.Active {
		return nil
	}
	others := 0
	err := each(tx, bucketUsers, nil, func(_ []byte, other User) bool {
		if other.ID != u.ID && other.Superuser && other.Active {
			others++
		}
		return true
	})
	if err == nil && others == 0 {
		err = fault.New(fault.Conflict, "This is the last active superuser. Make another user a superuser first.")
	}
	return err
}

// Users returns all users by name.
func (tx *Tx) Users() (users []User, err error) {
	err = each(tx, bucketUsers, nil, func(_ []byte, u User) bool {
		users = append(users, u)
		return true
	})
	slices.SortFunc(users, func(a, b User) int { return cmp.Compare(a.Name, b.Name) })
	return users, err
}

// User returns a user by id.
func (tx *Tx) User(id string) (u User, ok bool, err error) {
	return get[User](tx, bucketUsers, []byte(id))
}
