package state

import (
	"bytes"
	"slices"
)

// HasRoleAnywhere reports whether a user has one of these roles in any project or category, directly or through a group.
func (tx *Tx) HasRoleAnywhere(user string, roles ...Role) (bool, error) {
	suffix := key("", user)
	for k := range tx.all(bucketRoles, nil) {
		if !bytes.HasSuffix(k, suffix) {
			continue
		}
		r, _, err := get[RoleAssignment](tx, bucketRoles, k)
		if err != nil || slices.Contains(roles, r.Role) {
			return err == nil, err
		}
	}
	granted, err := tx.GroupRolesOf(user)
	return slices.ContainsFunc(granted, func(r GroupRole) bool { return slices.Contains(roles, r.Role) }), err
}
