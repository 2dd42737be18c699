package people

import (
	"cmp"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// FoundUser is a user as everybody who is logged in may find one.
type FoundUser struct {
	ID, Name, FullName, Email string
	AdditionalEmails          []string
	Superuser                 bool
	AuthType                  state.AuthType
}

// Find lists the active users, by name. Pages don't show them to everybody; see projects.Known.
func (s *Service) Find(a auth.Actor) (found []FoundUser, err error) {
	if !a.Within("", auth.ListContainers) {
		return nil, auth.ErrScope
	}
	err = s.store.View(func(tx *state.Tx) error {
		users, err := tx.Users()
		for _, u := range users {
			if u.Active {
				found = append(found, Found(u))
			}
		}
		return err
	})
	return found, err
}

// Named is the active user for whom a text stands: an id, a user name or a mail address, in full.
func (s *Service) Named(a auth.Actor, text string) (FoundUser, error) {
	users, err := s.Find(a)
	if err != nil {
		return FoundUser{}, err
	}
	email, invalid := notation.Email(text)
	email = cmp.Or(email, text)
	for _, fits := range []func(u FoundUser) bool{
		func(u FoundUser) bool { return u.ID == text || u.Name == text },
		func(u FoundUser) bool { return state.UserKey(u.Name) == state.UserKey(notation.Trim(text)) },
		func(u FoundUser) bool {
			return slices.ContainsFunc(append([]string{u.Email}, u.AdditionalEmails...),
				func(address string) bool { return email != "" && strings.EqualFold(address, email) })
		},
	} {
		named := slices.DeleteFunc(slices.Clone(users), func(u FoundUser) bool { return !fits(u) })
		switch {
		case len(named) == 1:
			return named[0], nil
		case len(named) > 1:
			return FoundUser{}, fault.Field("user", "More than one user matches. Enter the exact user name.")
		}
	}
	if invalid == notation.ErrSeveralEmails {
		return FoundUser{}, fault.Field("user", msg.OfError(invalid))
	}
	return FoundUser{}, fault.Field("user", "No user has this user name or email address. Check that it is complete, "+
		"or invite the person if they do not have an account.")
}

// Found is what everybody who is logged in may know of a user.
func Found(u state.User) FoundUser {
	return FoundUser{ID: u.ID, Name: u.Name, FullName: u.FullName, Email: u.Email,
		AdditionalEmails: u.AdditionalEmails, Superuser: u.Superuser, AuthType: u.Auth()}
}
