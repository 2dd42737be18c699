package state

import (
	"maps"
	"slices"
)

// HasRoleAnywhere reports whether a user has at least this role in any project or category, directly or through a
// group.
func (tx *Tx) HasRoleAnywhere(user string, least Role) (bool, error) {
	for _, project := range tx.placesOf(user) {
		if role, err := tx.roleHere(project, user); err != nil || role.Rank() <= least.Rank() {
			return err == nil, err
		}
	}
	return false, nil
}

// DirectRoles returns a user's assigned and group roles by project or category, without the inherited ones.
func (tx *Tx) DirectRoles(user string) (roles map[string]Role, err error) {
	roles = make(map[string]Role)
	for _, project := range tx.placesOf(user) {
		if roles[project], err = tx.roleHere(project, user); err != nil {
			return nil, err
		}
	}
	return roles, nil
}

// EffectiveRoles returns RoleOf for each project and category in which the user has a role. Its cost depends only on
// the size of the result.
func (tx *Tx) EffectiveRoles(user string) (map[string]Role, error) {
	if isLinkVisitor(user) {
		return nil, nil
	}
	roles, err := tx.memberships(user)
	if err != nil {
		return nil, err
	}
	public, err := tx.publicProjects()
	for _, id := range public {
		p, _, err := tx.Project(id)
		if err != nil {
			return nil, err
		}
		roles[id] = roles[id].Best(p.PublicAccess)
	}
	return roles, err
}

// memberships is EffectiveRoles without public access.
func (tx *Tx) memberships(user string) (map[string]Role, error) {
	roles := make(map[string]Role)
	var grant func(project string, role Role)
	grant = func(project string, role Role) {
		if role.Rank() >= roles[project].Rank() {
			return
		}
		roles[project] = role
		for _, child := range tx.all(bucketChildren, key(project, "")) {
			grant(string(child), role)
		}
	}
	direct, err := tx.DirectRoles(user)
	for project, role := range direct {
		grant(project, role)
	}
	return roles, err
}

// UserRole is a user's highest role in a project or category.
type UserRole struct {
	Project Project
	Role    Role
	// ByGroup and Inherited name the source of a role that was not assigned in the project itself.
	ByGroup, Inherited bool
}

// RolesOfUser returns a user's roles in all projects and categories, without those that everybody has.
func (tx *Tx) RolesOfUser(user string) (roles []UserRole, err error) {
	all, err := tx.memberships(user)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		p, _, err := tx.Project(id)
		if err != nil {
			return nil, err
		}
		assigned, _, err := tx.Assignment(id, user)
		if err != nil {
			return nil, err
		}
		here, err := tx.roleHere(id, user)
		if err != nil {
			return nil, err
		}
		roles = append(roles, UserRole{
			Project:   p,
			Role:      all[id],
			ByGroup:   all[id] == here && here != assigned.Role,
			Inherited: all[id] != here,
		})
	}
	return roles, err
}
