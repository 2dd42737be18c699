package state

import (
	"errors"
	"slices"
)

// bucketWatchers also records who has stopped watching, so that their next deployment does not subscribe them again.
var bucketWatchers = bucket("watchers") // container id, user id → bool

// WatchSet makes a user watch an app, or stop watching it. Watchers are notified of its outages.
type WatchSet struct {
	Container, User string // ids
	Watching        bool
}

func (c *WatchSet) apply(tx *Tx) (any, error) {
	if _, ok, err := tx.Container(c.Container); err != nil || !ok {
		return nil, orNotFound(err, "There is no such app.")
	}
	if _, ok, err := tx.User(c.User); err != nil || !ok {
		return nil, orNotFound(err, "There is no such user.")
	}
	return nil, tx.put(bucketWatchers, key(c.Container, c.User), c.Watching)
}

// Watching reports whether a user watches an app.
func (tx *Tx) Watching(container, user string) (bool, error) {
	watching, _, err := get[bool](tx, bucketWatchers, key(container, user))
	return watching, err
}

// watchByDefault subscribes the user who has created or deployed the app, unless that user has made a choice.
func (c *Container) watchByDefault(tx *Tx, userName string) error {
	if tx.FeatureLevel() < Level7 {
		return nil
	}
	u, ok, err := tx.UserByName(userName)
	if err != nil || !ok || tx.raw(bucketWatchers, key(c.ID, u.ID)) != nil {
		return err
	}
	return tx.put(bucketWatchers, key(c.ID, u.ID), true)
}

// watchExistingApps subscribes the creator, if the first revision is still kept, and the last deployer of each app.
func (tx *Tx) watchExistingApps() (err error) {
	if tx.FeatureLevel() < Level7 {
		return nil
	}
	unreadable := tx.EachContainer(func(c Container) bool {
		var first Revision
		first, _, err = tx.Revision(c.ID, 1)
		err = errors.Join(err, c.watchByDefault(tx, first.User), c.watchByDefault(tx, c.Deployment.User))
		return err == nil
	})
	return errors.Join(err, unreadable)
}

// watchers returns the IDs of the app's watchers in order, separated by whether they are active users with access to
// it. The services authorize each notification again when it is read or sent.
func (c *Container) watchers(tx *Tx) (members, former []string, err error) {
	prefix := key(c.ID, "")
	var all []string
	err = each(tx, bucketWatchers, prefix, func(k []byte, watching bool) bool {
		if watching {
			all = append(all, string(k[len(prefix):]))
		}
		return true
	})
	for _, id := range all {
		u, _, userErr := tx.User(id)
		role, roleErr := tx.RoleOf(c.Project, id)
		err = errors.Join(err, userErr, roleErr)
		if u.Active && (u.Superuser || slices.Contains([]Role{Owner, Delegate, Contributor, Guest}, role)) {
			members = append(members, id)
		} else {
			former = append(former, id)
		}
	}
	return members, former, err
}

// dropFormerWatchers removes the watchers without access to the project that the app has moved to, and its outage.
func (c *Container) dropFormerWatchers(tx *Tx) error {
	_, former, err := c.watchers(tx)
	for _, id := range former {
		err = errors.Join(err, tx.delete(bucketWatchers, key(c.ID, id)))
	}
	return errors.Join(err, tx.delete(bucketOutages, []byte(c.ID)))
}
