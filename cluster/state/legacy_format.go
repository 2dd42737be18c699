package state

import (
	"errors"
	"strings"

	"kiosc/cluster/store"
)

// migrations bring a state from the format that is their key to the next.
var migrations = map[uint64]func(tx *Tx) error{
	// The indices of placement, of names of nodes, and of what users have opened are new.
	1: func(tx *Tx) error {
		return errors.Join(
			reindex(tx, bucketFlatContainers, func(c FlatContainer) error {
				return indexPlacement(tx, &Instance{}, new(c.instance()))
			}),
			reindex(tx, bucketNodes, func(n Node) error {
				return tx.putRaw(bucketNodeNames, n.nameKey(), []byte(n.ID))
			}),
			reindex(tx, bucketSessions, func(s Session) error {
				return tx.putRaw(bucketSessionsOf, owned(s.User, s.Hash), nil)
			}),
			reindex(tx, bucketTokens, func(t Token) error {
				return tx.putRaw(bucketTokensOf, owned(t.User, t.Hash), nil)
			}))
	},
	// Roles become assignments with an id, the tree has an index, and what counts against quotas is counted as it
	// changes.
	2: func(tx *Tx) error {
		return errors.Join(assignRoles(tx),
			reindex(tx, bucketProjects, func(p Project) error {
				return tx.putRaw(bucketChildren, key(p.Parent, p.Title), []byte(p.ID))
			}),
			reindex(tx, bucketFlatContainers, func(c FlatContainer) error {
				return countUse(tx, c.Project, Used{}, new(c.instance()).used())
			}))
	},
}

// reindex calls f for every value of a bucket that f doesn't write to.
func reindex[T any](tx *Tx, bucket []byte, f func(v T) error) (err error) {
	return errors.Join(each(tx, bucket, nil, func(_ []byte, v T) bool {
		err = f(v)
		return err == nil
	}), err)
}

// assignRoles gives the roles of format 2, which were text alone, the form of today.
func assignRoles(tx *Tx) error {
	var all []RoleAssignment
	err := each(tx, bucketRoles, nil, func(k []byte, role Role) bool {
		project, user, _ := strings.Cut(string(k), "\x00")
		all = append(all, RoleAssignment{Project: project, User: user, Role: role})
		return true
	})
	if err != nil {
		return err
	}
	for _, r := range all {
		r.ID = defaultAssignment(r.Project, r.User)
		at := key(r.Project, r.User)
		if err := errors.Join(tx.put(bucketRoles, at, r), tx.putRaw(bucketRoleIDs, []byte(r.ID), at)); err != nil {
			return err
		}
	}
	return nil
}

// migrate brings a state from a format to the next.
func migrate(kv *store.Tx, format uint64) error { return migrations[format](&Tx{kv: kv}) }
