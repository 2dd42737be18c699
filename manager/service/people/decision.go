package people

import (
	"cmp"
	"context"
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/timeline"
)

// maxShownDN is the length to which a DN is truncated for display, in bytes.
const maxShownDN = 1000

// BindUsers records a superuser's decision that users and directory entries are the same people.
func (s *Service) BindUsers(ctx context.Context, a auth.Actor, in client.BindInput) ([]client.Binding, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	if in.All == (in.Name != "") || in.All && in.To+in.DirectoryID != "" {
		return nil, fault.New(fault.Invalid, "Specify either one user or all. An entry can only be specified for one "+
			"user.")
	}
	if !in.All {
		b, err := s.bindUser(ctx, a, in)
		return []client.Binding{b}, err
	}
	users, err := s.Users(a)
	if err != nil {
		return nil, err
	}
	bindings := []client.Binding{}
	for _, u := range users {
		if !u.Active || !u.DecisionNeeded {
			continue
		}
		b, err := s.bindUser(ctx, a, client.BindInput{Name: u.Name, DryRun: in.DryRun})
		if code := fault.CodeOf(err); code == fault.Internal || code == fault.Unavailable {
			return nil, err
		} else if err != nil {
			b.User, b.Error = u, msg.OfError(err).String()
		}
		bindings = append(bindings, b)
	}
	return bindings, nil
}

func (s *Service) bindUser(ctx context.Context, a auth.Actor, in client.BindInput) (b client.Binding, err error) {
	u, err := s.userNamed(in.Name)
	if err != nil {
		return b, err
	}
	if b.User, err = s.User(a, u.ID); err != nil {
		return b, err
	}
	if u.Auth() != state.AuthLDAP {
		return b, errNoDirectory(u.Name)
	}
	d, p, err := s.entryNamed(ctx, cmp.Or(in.To, b.User.FormerName, u.Name))
	if err != nil {
		return b, err
	}
	if in.DirectoryID != "" && in.DirectoryID != p.ID {
		return b, fault.New(fault.Conflict, "The directory entry has changed. Review it again.")
	}
	b.Entry = client.DirectoryEntry{
		ID:       p.ID,
		Name:     p.Account,
		FullName: oneLine(p.FirstName+" "+p.LastName, maxOutsideFull),
		Email:    emailAddress(p.Email),
		DN:       oneLine(p.DN, maxShownDN),
	}
	err = s.store.View(func(tx *state.Tx) error {
		other, _, err := tx.UserOfEntry(p.ID, p.Account)
		if other.ID != u.ID {
			b.Retires = other.Name
		}
		return err
	})
	if err != nil || in.DryRun {
		return b, err
	}
	if err := s.bind(ctx, a, u, p); err != nil || p.Disabled || !u.Active && !u.Gone {
		return b, err
	}
	id := identity(p)
	id.DirectoryID = p.ID
	_, err = s.TakeOver(ctx, id, d.Rules)
	return b, err
}

func errNoDirectory(name string) error {
	return fault.New(fault.Conflict,
		msg.New("%s does not belong to a configured LDAP directory.", oneLine(name, maxOutsideName)))
}

func (s *Service) entryNamed(ctx context.Context, name string) (*DirectoryWithRules, ldap.Person, error) {
	d := s.directoryOf(state.User{Name: name, AuthType: state.AuthLDAP})
	if d == nil || !state.ValidName(name, state.AuthLDAP, state.KnownLevel) {
		return nil, ldap.Person{}, errNoDirectory(name)
	}
	account, _ := d.Account(name)
	p, err := d.Find(ctx, account)
	if errors.Is(err, ldap.ErrNoSuchUser) {
		return nil, p, fault.New(fault.Conflict, msg.New("The directory has no entry for %s.", account))
	}
	return d, p, s.directoryError(d, err)
}

func (s *Service) bind(ctx context.Context, a auth.Actor, u state.User, p ldap.Person) error {
	e := timeline.NewEvent(a, timeline.AppUsers, "", "user_bind", "bind {user} to a directory entry",
		timeline.UserObject(u))
	e.Extra = map[string]string{"directory_id": p.ID, "previous_directory_id": u.DirectoryID, "username": p.Account}
	bound := &state.UserBound{User: u.ID, DirectoryID: p.ID, Name: p.Account}
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, bound, e)
	return err
}

// RetireUser records a superuser's decision that an LDAP user's name now belongs to a different person.
func (s *Service) RetireUser(ctx context.Context, a auth.Actor, name string) (view client.Account, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	u, err := s.userNamed(name)
	if err != nil {
		return view, err
	}
	if view, err = s.User(a, u.ID); err != nil {
		return view, err
	}
	if u.Auth() == state.AuthLDAP && u.Active && !view.DecisionNeeded {
		return view,
			fault.New(fault.Conflict, msg.New("%s is active and needs no decision. Deactivate the user first.", u.Name))
	}
	e := timeline.NewEvent(a, timeline.AppUsers, "", "user_retire", "retire {user} and free the user name",
		timeline.UserObject(u))
	e.Extra = map[string]string{"previous_directory_id": u.DirectoryID}
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.UserRetired{User: u.ID}, e); err != nil {
		return view, err
	}
	return s.User(a, u.ID)
}

// DecisionsNeeded counts the users who await a decision, for superusers.
func (s *Service) DecisionsNeeded(a auth.Actor) (n int, err error) {
	if err := a.CheckAdmin(); err != nil {
		return 0, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		n = tx.DecisionsNeeded()
		return nil
	})
	return n, err
}
