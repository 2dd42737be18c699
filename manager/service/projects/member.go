package projects

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// Members lists the users with a role in a project, the highest role first.
func (s *Service) Members(a auth.Actor, project string) (members []state.Member, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewMembers); err != nil {
			return err
		}
		members, err = tx.Members(project)
		return err
	})
	return members, err
}

// maxKnown is the number of users above which a superuser is offered none.
const maxKnown = 500

// Known lists the active users whom the actor may be offered, by name: the members of all projects whose members the
// actor can see. A superuser gets everybody, or nobody if there are too many to offer.
func (s *Service) Known(a auth.Actor) (known []people.FoundUser, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if a.Administers() {
			_, active, err := tx.UserSummaries()
			if len(active) <= maxKnown {
				for _, u := range active {
					known = append(known, people.Found(*u))
				}
			}
			return err
		}
		met, err := metBy(tx, a)
		for id := range met {
			u, _, err := tx.User(id)
			if err != nil {
				return err
			}
			if u.Active {
				known = append(known, people.Found(u))
			}
		}
		slices.SortFunc(known, func(a, b people.FoundUser) int { return cmp.Compare(a.Name, b.Name) })
		return err
	})
	return known, err
}

// metBy has the ids of those who have a role in a project whose members the actor can see.
func metBy(tx *state.Tx, a auth.Actor) (map[string]bool, error) {
	places, err := a.Projects(tx, auth.ViewMembers)
	met, done := make(map[string]bool), map[string]bool{"": true}
	for _, p := range places {
		for at := p.Project; !done[at.ID]; { // roles in categories are inherited
			done[at.ID] = true
			parent, _, err := tx.Project(at.Parent)
			if err := cmp.Or(err, tx.HaveRole(at.ID, met)); err != nil {
				return nil, err
			}
			at = &parent
		}
	}
	return met, err
}

// Assignments lists the roles that were given in a project and, inherited, in the categories above.
func (s *Service) Assignments(a auth.Actor, project string) (roles []state.RoleAssignment, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewMembers); err != nil {
			return err
		}
		chain, err := tx.Ancestors(project)
		if err != nil {
			return err
		}
		for _, p := range chain {
			here, err := tx.RolesOf(p.ID)
			if err != nil {
				return err
			}
			roles = append(roles, here...)
		}
		return nil
	})
	return roles, err
}

// Assignment returns a role assignment of a project whose members the actor may see.
func (s *Service) Assignment(a auth.Actor, id string) (r state.RoleAssignment, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		var ok bool
		if r, ok, err = tx.AssignmentByID(id); err != nil {
			return err
		}
		if !ok || a.Check(tx, r.Project, auth.ViewMembers) != nil {
			return fault.New(fault.NotFound, "The role assignment does not exist, or you do not have access to it.")
		}
		return nil
	})
	return r, err
}

// mayAssign refuses what the actor may not do with a user's role, which is old now ("" for none) and shall be next.
func (s *Service) mayAssign(a auth.Actor, project, user string,
	next state.Role) (p state.Project, u state.User, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.UpdateMembers); err != nil {
			return err
		}
		old, _, err := tx.Assignment(project, user)
		if err != nil {
			return err
		}
		if old.Role == state.Delegate || next == state.Delegate {
			if err := a.Check(tx, project, auth.UpdateDelegates); err != nil {
				return err
			}
		}
		var ok bool
		if u, ok, err = tx.User(user); err != nil {
			return err
		}
		if !ok {
			return fault.Field("user", "There is no such user.")
		}
		p, _, err = tx.Project(project)
		return err
	})
	return p, u, err
}

// SetRole gives a user a role in a project, or another one. Only owners can choose delegates.
func (s *Service) SetRole(ctx context.Context, a auth.Actor, project, user string,
	role state.Role) (r state.RoleAssignment, err error) {
	p, u, err := s.mayAssign(a, project, user, role)
	if err != nil {
		return r, err
	}
	e := projectEvent(a, p, "role_update", msg.New("assign {user} the role %s in {project}", msg.Enum(role)),
		timeline.UserObject(u))
	return timeline.Act[state.RoleAssignment](ctx, s.cfg.Timeline,
		&state.RoleAssigned{ID: uuid.NewString(), Project: project, User: user, Role: role,
			DelegateLimit: s.cfg.DelegateLimit()}, e)
}

// RemoveRole takes a user's role in a project away.
func (s *Service) RemoveRole(ctx context.Context, a auth.Actor, project, user string) error {
	p, u, err := s.mayAssign(a, project, user, "")
	if err != nil {
		return err
	}
	e := projectEvent(a, p, "role_delete", "remove {user} from {project}", timeline.UserObject(u))
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.RoleRemoved{Project: project, User: user}, e)
	return err
}

// Leave gives up the actor's own role in a project.
func (s *Service) Leave(ctx context.Context, a auth.Actor, project string) error {
	p, err := s.projectFor(a, project, auth.ViewProject)
	if err != nil {
		return err
	}
	if !a.Within(project, auth.UpdateMembers) {
		return auth.ErrScope
	}
	if err := a.Hindrance(p, "", auth.UpdateMembers); err != nil && !errors.Is(err, auth.ErrAddress) {
		return err
	}
	e := projectEvent(a, p, "role_delete_own", "{user} left {project}", timeline.UserObject(a.User))
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.RoleRemoved{Project: project, User: a.User.ID}, e)
	return err
}

// TransferOwnership makes another member the owner; the old one gets a role, or none for "".
func (s *Service) TransferOwnership(ctx context.Context, a auth.Actor, project, newOwner string,
	oldOwnerRole state.Role) error {
	return s.transfer(ctx, a, project, oldOwnerRole, func(tx *state.Tx) (state.User, bool, error) {
		return tx.User(newOwner)
	})
}

// TransferOwnershipTo is TransferOwnership for a user by name.
func (s *Service) TransferOwnershipTo(ctx context.Context, a auth.Actor, project, name string,
	oldOwnerRole state.Role) error {
	return s.transfer(ctx, a, project, oldOwnerRole, func(tx *state.Tx) (state.User, bool, error) {
		return tx.UserByName(name)
	})
}

func (s *Service) transfer(ctx context.Context, a auth.Actor, project string, oldOwnerRole state.Role,
	find func(tx *state.Tx) (state.User, bool, error)) error {
	var p state.Project
	var u state.User
	err := s.store.View(func(tx *state.Tx) error {
		err := a.Check(tx, project, auth.UpdateOwner)
		if err != nil {
			return err
		}
		var ok bool
		if u, ok, err = find(tx); err != nil {
			return err
		}
		if !ok {
			return fault.Field("new_owner", "There is no such user.")
		}
		members, err := tx.Members(project)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(members, func(m state.Member) bool { return m.User.ID == u.ID }) {
			return fault.Field("new_owner", msg.New("%s is not a member of this project. Add the user first.", u.Name))
		}
		p, _, err = tx.Project(project)
		return err
	})
	if err != nil {
		return err
	}
	e := projectEvent(a, p, "role_owner_transfer", "make {user} the owner of {project}", timeline.UserObject(u))
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.OwnershipTransferred{
		Project:       project,
		NewOwner:      u.ID,
		OldOwnerRole:  oldOwnerRole,
		DelegateLimit: s.cfg.DelegateLimit(),
		Assignment:    uuid.NewString(),
	}, e)
	return err
}
