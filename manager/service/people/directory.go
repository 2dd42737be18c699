package people

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/external/ldap"
)

// Directory knows people, and checks their passwords. Its methods end within ctx and may be called by many goroutines.
type Directory interface {
	// Domain is what stands behind the @ in its people's names; empty for plain names. Printable is how people call it.
	Domain() string
	Printable() string
	// Account tells whether a login is for this directory, and the name of its account in Kiosc.
	Account(login string) (account string, ok bool)
	// Alias, Login, Find and FindByID are as those of ldap.Directory.
	Alias(login string) (normalized string, ok bool)
	Login(ctx context.Context, account, password string) (ldap.Person, error)
	Find(ctx context.Context, account string) (ldap.Person, error)
	FindByID(ctx context.Context, id string) (ldap.Person, error)
}

// DirectoryWithRules is a directory and what its groups give.
type DirectoryWithRules struct {
	Directory
	Rules GroupRules
}

// Domain is one that people can log in with.
type Domain struct {
	// Name stands behind the @; empty for plain names. Printable is how people call it; may be empty where Name is.
	Name, Printable string
}

// Domains lists what people can log in with besides local accounts.
func (s *Service) Domains() (domains []Domain) {
	for _, d := range s.cfg.Directories {
		domains = append(domains, Domain{d.Domain(), d.Printable()})
	}
	return domains
}

// PasswordElsewhere says in a sentence who keeps a user's password; it is empty for those that Kiosc keeps.
func (s *Service) PasswordElsewhere(u state.User) msg.Text {
	switch u.Auth() {
	case state.AuthLDAP:
		return msg.New("Your password is managed in the directory%s. Change it there.", of(s.directoryOf(u)))
	case state.AuthOIDC:
		return "Your password is managed by an external identity provider."
	}
	return ""
}

// of says whose directory it is, with a blank before it; empty where nobody has said.
func of(d *DirectoryWithRules) msg.Text {
	if d == nil || d.Printable() == "" {
		return ""
	}
	return msg.New(" of %s", d.Printable())
}

// directoryFor finds the directory that is to check a login, and the name of the account in Kiosc. Local users are
// never asked for in a directory, which else could let somebody in as one of them.
func (s *Service) directoryFor(name string) (d *DirectoryWithRules, account string, user state.User, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		known, found, err := tx.UserByName(tidyName(name))
		if err != nil || found && known.Auth() != state.AuthLDAP {
			user = known
			return err
		}
		for i := range s.cfg.Directories {
			at, ok := s.cfg.Directories[i].Account(name)
			if !ok || !state.ValidName(at, state.AuthLDAP, state.KnownLevel) {
				continue
			}
			known, found, err := tx.UserByName(at)
			if err != nil || found && known.Auth() != state.AuthLDAP {
				user, account = known, at
				return err
			}
			d, account = &s.cfg.Directories[i], at
			return nil
		}
		d, account = s.directoryByAlias(name)
		if known, found, err = tx.UserByName(account); found && known.Auth() != state.AuthLDAP {
			d = nil
		}
		return err
	})
	return d, account, user, err
}

// directoryByAlias finds the directory for a NetBIOS name or UPN suffix. If both claim it, neither gets the password.
func (s *Service) directoryByAlias(name string) (d *DirectoryWithRules, login string) {
	for i := range s.cfg.Directories {
		at, ok := s.cfg.Directories[i].Alias(name)
		if !ok || !state.ValidName(at, state.AuthLDAP, state.KnownLevel) {
			continue
		}
		if d != nil {
			return nil, ""
		}
		d, login = &s.cfg.Directories[i], at
	}
	return d, login
}

// refusal is the least time that a login takes which is refused, where there are directories: each takes its own time
// to say that a password is wrong, and another to say that it has no such user.
const refusal = 700 * time.Millisecond

// holdBack waits until a refused login has taken its time.
func (s *Service) holdBack(ctx context.Context, began time.Time) {
	if len(s.cfg.Directories) == 0 {
		return
	}
	_ = backoff.Sleep(ctx, refusal-time.Since(began))
}

// askDirectory checks a password, and takes over who has the right one.
func (s *Service) askDirectory(ctx context.Context, d *DirectoryWithRules, account,
	password string) (right bool, user state.User, err error) {
	p, err := d.Login(ctx, account, password)
	switch {
	case errors.Is(err, ldap.ErrRefused):
		return false, user, nil
	case err != nil:
		s.cfg.Logger.Warn("LDAP directory did not respond to a login", "user", account, "error", err)
		return false, user, errDirectory(d)
	}
	user, err = s.admitLogin(ctx, d, p)
	return true, user, err
}

func identity(p ldap.Person) Identity {
	return Identity{
		Name:      p.Account,
		FirstName: p.FirstName,
		LastName:  p.LastName,
		Email:     p.Email,
		AuthType:  state.AuthLDAP,
		Groups:    p.Groups,
	}
}

// errDirectory is the answer where nobody could be asked.
func errDirectory(d *DirectoryWithRules) error {
	return fault.New(fault.Unavailable, msg.New("The directory%s is not responding, so your password could not be "+
		"checked. Try again in a few minutes. Local accounts can still log in.", of(d)))
}
