package state

import (
	"bytes"
	"errors"
	"slices"
)

var (
	bucketRolesOf        = bucket("roles_of")        // user id, project id → nothing
	bucketPublicProjects = bucket("public_projects") // id of each project with PublicAccess → nothing
)

// index adds a key to one of the indexes of level 6, or removes it.
func (tx *Tx) index(bucket, key []byte, present bool) error {
	switch {
	case tx.FeatureLevel() < ReleaseA3110a68:
		return nil
	case present:
		return tx.putRaw(bucket, key, nil)
	}
	return tx.delete(bucket, key)
}

// buildUserIndexes fills the indexes when the cluster has reached level 6.
func (tx *Tx) buildUserIndexes() error {
	var roles [][]byte
	for k := range tx.all(bucketRoles, nil) {
		project, user, _ := bytes.Cut(k, []byte{0})
		roles = append(roles, key(string(user), string(project)))
	}
	slices.SortFunc(roles, bytes.Compare) // unordered inserts into one transaction take quadratic time
	public, err := tx.scanPublicProjects()
	for _, k := range roles {
		err = errors.Join(err, tx.index(bucketRolesOf, k, true))
	}
	for _, id := range public {
		err = errors.Join(err, tx.index(bucketPublicProjects, []byte(id), true))
	}
	return errors.Join(err, tx.indexAllVolumes())
}

// suffixes returns the rest of each key that begins with prefix.
func (tx *Tx) suffixes(bucket, prefix []byte) (rest []string) {
	for k := range tx.all(bucket, prefix) {
		rest = append(rest, string(k[len(prefix):]))
	}
	return rest
}

// placesOf returns the IDs of the projects and categories in which a user has a role directly or through a group.
// An ID can occur twice.
func (tx *Tx) placesOf(user string) []string {
	ids := tx.suffixes(bucketGroupRolesOf, key(user, ""))
	// Earlier levels have no index, and scan.
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		return append(ids, tx.suffixes(bucketRolesOf, key(user, ""))...)
	}
	suffix := key("", user)
	for k := range tx.all(bucketRoles, nil) {
		if project, ok := bytes.CutSuffix(k, suffix); ok {
			ids = append(ids, string(project))
		}
	}
	return ids
}

func (tx *Tx) publicProjects() ([]string, error) {
	// Earlier levels have no index, and scan.
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		return tx.suffixes(bucketPublicProjects, nil), nil
	}
	return tx.scanPublicProjects()
}

func (tx *Tx) scanPublicProjects() (ids []string, err error) {
	all, err := tx.ProjectSummaries()
	for _, p := range all {
		if p.PublicAccess != "" {
			ids = append(ids, p.ID)
		}
	}
	return ids, err
}
