package people

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/external/ldap"
	"kiosc/manager/service/timeline"
)

// candidates are the users whom a directory entry could belong to. A user without an ID does not exist.
type candidates struct {
	// bound is bound to the entry, and named has its name.
	bound, named state.User
	// undecided means that named awaits an administrator's decision.
	undecided bool
	// binds is false until all managers support bindings.
	binds bool
}

func (s *Service) candidatesFor(p ldap.Person) (c candidates, err error) {
	err = s.store.View(func(tx *state.Tx) (err error) {
		if c.bound, _, err = tx.UserByDirectoryID(p.ID); err == nil {
			c.named, _, err = tx.UserByName(p.Account)
		}
		c.undecided, c.binds = tx.DecisionNeeded(c.named.ID), tx.FeatureLevel() >= state.Level5
		return err
	})
	return c, err
}

// hasName reports whether name is one of the entry's user names.
func hasName(p ldap.Person, name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(append([]string{p.Account}, p.Aliases...), func(own string) bool {
		return strings.ToLower(own) == name
	})
}

// lookup is what a directory has for a user.
type lookup struct {
	// entry is the user's entry, or nil. For an unbound user it is the entry with the user's name.
	entry *ldap.Person
	// namesake is an entry with the name of a bound user whose own entry is missing, or nil.
	namesake *ldap.Person
}

// lookUp searches by name first, because not every directory has an index on IDs.
func (d *DirectoryWithRules) lookUp(ctx context.Context, u state.User) (found lookup, err error) {
	if !u.Retired {
		account, _ := d.Account(u.Name)
		p, err := d.Find(ctx, account)
		switch {
		case err == nil && (u.DirectoryID == "" || u.DirectoryID == p.ID):
			return lookup{entry: &p}, nil
		case err == nil:
			found.namesake = &p
		case errors.Is(err, ldap.ErrNoSuchUser), errors.Is(err, ldap.ErrUnclear) && u.DirectoryID != "":
		default:
			return found, err
		}
	}
	if u.DirectoryID == "" {
		return found, nil
	}
	p, err := d.FindByID(ctx, u.DirectoryID)
	switch {
	case errors.Is(err, ldap.ErrNoSuchUser):
		return found, nil
	case err != nil:
		return found, err
	}
	return lookup{entry: &p}, nil
}

var errNameTaken = fault.New(fault.Conflict, "Another account has the same or a very similar user name. Ask an "+
	"administrator for a different user name.")

// admit creates or updates the user of an enabled entry. A previous holder of the entry's name loses that name.
func (s *Service) admit(ctx context.Context, d *DirectoryWithRules, p ldap.Person,
	c candidates) (user state.User, changed bool, err error) {
	id := identity(p)
	if c.binds {
		id.DirectoryID = p.ID
	}
	switch {
	case c.bound.ID != "":
		id.Name, err = s.nameFor(ctx, d, p, c)
	case c.named.Auth() == state.AuthLDAP:
		err = s.checkHolder(ctx, d, p, c)
	}
	if err != nil {
		return user, false, err
	}
	if user, changed, err = s.takeOver(ctx, id, d.Rules); err == nil {
		err = s.setDecisionNeeded(ctx, user, false)
	}
	return user, changed, err
}

// nameFor chooses the name of a bound user. If the entry's name is unusable the user keeps the current one, so that
// changes of groups still take effect.
func (s *Service) nameFor(ctx context.Context, d *DirectoryWithRules, p ldap.Person, c candidates) (string, error) {
	switch {
	case hasName(p, c.bound.Name), !state.ValidName(p.Account, state.AuthLDAP, state.KnownLevel):
		return c.bound.Name, nil
	case c.named.ID == "":
		return p.Account, nil
	case c.named.Auth() != state.AuthLDAP:
		return c.bound.Name, nil
	}
	found, err := d.lookUp(ctx, c.named)
	if found.entry != nil && found.entry.ID != p.ID && hasName(*found.entry, c.named.Name) {
		return c.bound.Name, nil
	}
	return p.Account, s.directoryError(d, err)
}

// checkHolder decides whether an entry that no user is bound to may proceed although an LDAP user has its name: either
// as that user, who is then bound, or as a new user who takes the name.
func (s *Service) checkHolder(ctx context.Context, d *DirectoryWithRules, p ldap.Person, c candidates) error {
	holder := c.named
	switch {
	case holder.Retired, holder.DirectoryID == "" && !hasName(p, holder.Name):
		return errNameTaken
	case holder.DirectoryID == "" && holder.Active:
		return nil
	case holder.DirectoryID == "" && !holder.Gone:
		// The state refuses the deactivated user. Without an ID, no decision would prevent the next request.
		return s.setDecisionNeeded(ctx, holder, p.ID != "")
	case holder.DirectoryID == "" || p.ID == "" || c.undecided:
		return s.requestDecision(ctx, holder)
	}
	found, err := d.lookUp(ctx, holder)
	switch {
	case err != nil:
		return s.directoryError(d, err)
	case found.entry != nil && hasName(*found.entry, holder.Name):
		return errNameTaken
	case found.entry != nil || !holder.Active:
		return nil
	}
	rebuilt, err := s.looksRebuilt(ctx, d)
	if rebuilt {
		return s.requestDecision(ctx, holder)
	}
	return err
}

// rebuildSample is the number of users that a login looks up to tell a reused name from a rebuilt directory.
const rebuildSample = 20

// looksRebuilt reports whether most users' IDs have disappeared. Treating their names as reused would give everyone an
// empty account.
func (s *Service) looksRebuilt(ctx context.Context, d *DirectoryWithRules) (bool, error) {
	all, err := s.directoryUsers()
	if err != nil {
		return false, err
	}
	users := slices.DeleteFunc(all[d], func(u state.User) bool { return !u.Active || u.DirectoryID == "" })
	slices.SortFunc(users, func(a, b state.User) int { return cmp.Compare(a.ID, b.ID) }) // user IDs are random
	users = users[:min(len(users), rebuildSample)]
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	missing := 0
	for _, u := range users {
		found, err := d.lookUp(ctx, u)
		switch {
		case errors.Is(err, ldap.ErrUnclear):
		case err != nil:
			return false, s.directoryError(d, err)
		case found.entry == nil:
			missing++
		}
	}
	return implausible(missing, len(users)), nil
}

// admitLogin is admit, and then renames or deactivates the previous holder of the name without waiting for the sync.
func (s *Service) admitLogin(ctx context.Context, d *DirectoryWithRules, p ldap.Person) (state.User, error) {
	c, err := s.candidatesFor(p)
	if err != nil {
		return state.User{}, err
	}
	user, _, err := s.admit(ctx, d, p, c)
	if err == nil && c.named.Active && c.named.ID != user.ID && s.directoryOf(c.named) == d {
		s.syncDirectory(ctx, d, []state.User{c.named}) // logs its failures, and the next sync retries
	}
	return user, err
}

// requestDecision marks the user for administrators and returns state.ErrDecisionNeeded.
func (s *Service) requestDecision(ctx context.Context, u state.User) error {
	return cmp.Or(s.setDecisionNeeded(ctx, u, true), error(state.ErrDecisionNeeded))
}

// setDecisionNeeded writes only if the value changes.
func (s *Service) setDecisionNeeded(ctx context.Context, u state.User, needed bool) error {
	var changes bool
	err := s.store.View(func(tx *state.Tx) error {
		changes = tx.FeatureLevel() >= state.Level5 && tx.DecisionNeeded(u.ID) != needed
		return nil
	})
	if err != nil || !changes {
		return err
	}
	e := timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", "user_decision_needed",
		"request a decision on the directory entry of {user}", timeline.UserObject(u))
	if !needed {
		e = timeline.NewEvent(auth.Actor{}, timeline.AppUsers, "", "user_decision_obsolete",
			"withdraw the request for a decision on {user}", timeline.UserObject(u))
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.DecisionNeededSet{User: u.ID, Needed: needed}, e)
	return err
}

// directoryError logs the error of a lookup and replaces it with one that users may see.
func (s *Service) directoryError(d *DirectoryWithRules, err error) error {
	if err == nil {
		return nil
	}
	s.cfg.Logger.Warn("LDAP lookup failed", "directory", directoryName(d).String(), "error", err)
	code := fault.Unavailable
	if errors.Is(err, ldap.ErrUnclear) {
		code = fault.Conflict
	}
	return fault.New(code, msg.New("The lookup in the directory%s failed. See the manager's log for details.", of(d)))
}
