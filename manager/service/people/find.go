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

// FoundUsers is a list of users that is cheap to get, whatever its length.
type FoundUsers struct{ users []*state.User }

// Len returns the number of users.
func (l FoundUsers) Len() int { return len(l.users) }

// At returns the user at an index.
func (l FoundUsers) At(i int) FoundUser { return Found(*l.users[i]) }

// Find lists the active users, by name. Pages don't show them to everybody; see projects.Known.
func (s *Service) Find(a auth.Actor) (found FoundUsers, err error) {
	if !a.Within("", auth.ListContainers) {
		return found, auth.ErrScope
	}
	err = s.store.View(func(tx *state.Tx) error {
		_, found.users, err = tx.UserSummaries()
		return err
	})
	return found, err
}

// FindByID returns an active user.
func (s *Service) FindByID(a auth.Actor, id string) (found FoundUser, err error) {
	if !a.Within("", auth.ListContainers) {
		return found, auth.ErrScope
	}
	err = s.store.View(func(tx *state.Tx) error {
		u, _, err := tx.User(id)
		if err != nil || !u.Active {
			return cmp.Or[error](err, fault.New(fault.NotFound, "There is no such user."))
		}
		found = Found(u)
		return nil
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
	for _, fits := range []func(u *state.User) bool{
		func(u *state.User) bool { return u.ID == text || u.Name == text },
		func(u *state.User) bool { return state.UserKey(u.Name) == state.UserKey(notation.Trim(text)) },
		func(u *state.User) bool {
			return slices.ContainsFunc(append([]string{u.Email}, u.AdditionalEmails...),
				func(address string) bool { return email != "" && strings.EqualFold(address, email) })
		},
	} {
		named := slices.DeleteFunc(slices.Clone(users.users), func(u *state.User) bool { return !fits(u) })
		switch {
		case len(named) == 1:
			return Found(*named[0]), nil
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
