package state

// UserRole is a user's highest role in a project or category.
type UserRole struct {
	Project Project
	Role    Role
	// ByGroup and Inherited name the source of a role that was not assigned in the project itself.
	ByGroup, Inherited bool
}

// RolesOfUser returns a user's roles in all projects and categories, without those that everybody has.
func (tx *Tx) RolesOfUser(user string) (roles []UserRole, err error) {
	projects, err := tx.Projects()
	if err != nil {
		return nil, err
	}
	for _, p := range projects {
		assigned, _, err := tx.Assignment(p.ID, user)
		if err != nil {
			return nil, err
		}
		here, err := tx.roleHere(p.ID, user)
		if err != nil {
			return nil, err
		}
		inherited, err := tx.inherited(&p, user)
		if err != nil {
			return nil, err
		}
		if best := here.Best(inherited); best != "" {
			roles = append(roles, UserRole{
				Project:   p,
				Role:      best,
				ByGroup:   best == here && best != assigned.Role,
				Inherited: best != here,
			})
		}
	}
	return roles, nil
}
