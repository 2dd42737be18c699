package state

import (
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// An LDAP user is bound to the permanent ID of a directory entry. An entry is bound to at most one user, and only an
// administrator moves a user to another entry.

var (
	bucketBindings  = bucket("directory_ids")       // User.DirectoryID → user id
	bucketDecisions = bucket("directory_decisions") // user id → 1
)

// maxDirectoryID is the maximum length of User.DirectoryID, in bytes.
const maxDirectoryID = 1024

// ErrDecisionNeeded refuses a login whose directory entry may or may not belong to the account of the same name.
var ErrDecisionNeeded = fault.New(fault.Forbidden, "An account with your user name already exists. Ask an "+
	"administrator to confirm whether it is yours.")

// NamedByDirectory reports whether the user is identified by a directory entry instead of by name. Only the directory
// renames such a user.
func (u *User) NamedByDirectory() bool {
	return u.Auth() == AuthLDAP && (u.DirectoryID != "" || u.Retired)
}

// UserByDirectoryID returns the user who is bound to a directory entry.
func (tx *Tx) UserByDirectoryID(id string) (u User, ok bool, err error) {
	if id == "" {
		return u, false, nil
	}
	user := tx.raw(bucketBindings, []byte(id))
	if user == nil {
		return u, false, nil
	}
	return get[User](tx, bucketUsers, user)
}

// bind replaces the user's binding, which settles a pending decision. The caller stores the user.
func (tx *Tx) bind(u *User, id string) (err error) {
	if len(id) > maxDirectoryID {
		return fault.New(fault.Invalid, "The ID of the directory entry is too long.")
	}
	if u.DirectoryID != "" {
		err = tx.delete(bucketBindings, []byte(u.DirectoryID))
	}
	if u.DirectoryID = id; id != "" {
		err = errors.Join(err, tx.putRaw(bucketBindings, []byte(id), []byte(u.ID)))
	}
	return errors.Join(err, tx.delete(bucketDecisions, []byte(u.ID)))
}

// bindAs binds the user to an entry and adopts the entry's name. The caller stores the user.
func (tx *Tx) bindAs(u *User, id, name string) error {
	if err := tx.bind(u, id); err != nil {
		return err
	}
	return tx.claimName(u, name)
}

func (tx *Tx) directoryUser(id string) (User, error) {
	u, ok, err := tx.User(id)
	if err != nil || !ok {
		return u, orNotFound(err, "There is no such user.")
	}
	if u.Auth() != AuthLDAP {
		return u, fault.New(fault.Conflict, msg.New("%s does not belong to a configured LDAP directory.", u.Name))
	}
	return u, nil
}

// UserBound binds a user to a directory entry, without activating the user. Another user who is bound to that entry is
// unbound and retired.
type UserBound struct {
	User string
	// DirectoryID is empty for an entry without an ID. Name is the entry's user name.
	DirectoryID, Name string
}

func (c *UserBound) apply(tx *Tx) (any, error) {
	u, err := tx.directoryUser(c.User)
	if err != nil {
		return nil, err
	}
	other, taken, err := tx.UserOfEntry(c.DirectoryID, c.Name)
	if err != nil {
		return nil, err
	}
	if taken && other.ID != u.ID {
		// Both accounts belong to one person, so upstream roles must not stay with the retired one.
		other.Upstream, other.UpstreamID = false, ""
		if err := tx.putUser(other); err != nil {
			return nil, err
		}
		if _, err := (&UserRetired{User: other.ID}).apply(tx); err != nil {
			return nil, err
		}
	}
	if err := tx.bindAs(&u, c.DirectoryID, c.Name); err != nil {
		return nil, err
	}
	return nil, tx.putUser(u)
}

// UserOfEntry returns the user who is bound to a directory entry, or else the unbound user with its name.
func (tx *Tx) UserOfEntry(id, name string) (u User, ok bool, err error) {
	if u, ok, err = tx.UserByDirectoryID(id); err != nil || ok {
		return u, ok, err
	}
	u, ok, err = tx.UserByName(name)
	if id != "" && u.NamedByDirectory() {
		return User{}, false, err // the name was reused
	}
	return u, ok, err
}

// UserRetired deactivates an LDAP user and frees the user name for another person. It also unbinds the user, because
// that person may have been given the same entry. The user's data is kept.
type UserRetired struct {
	User string
}

func (c *UserRetired) apply(tx *Tx) (any, error) {
	u, err := tx.directoryUser(c.User)
	if err == nil && !u.Retired {
		err = tx.releaseName(&u)
	}
	if err != nil {
		return nil, err
	}
	if err := tx.bind(&u, ""); err != nil {
		return nil, err
	}
	if err := tx.putUser(u); err != nil {
		return nil, err
	}
	return (&UserGone{ID: u.ID}).apply(tx)
}

// DecisionNeededSet records whether an administrator must decide if the directory entry with a user's name is that
// user.
type DecisionNeededSet struct {
	User   string
	Needed bool
}

// apply returns whether anything changed.
func (c *DecisionNeededSet) apply(tx *Tx) (any, error) {
	u, err := tx.directoryUser(c.User)
	switch {
	case err != nil:
		return nil, err
	case u.Retired || tx.DecisionNeeded(u.ID) == c.Needed:
		return false, nil
	case c.Needed:
		return true, tx.putRaw(bucketDecisions, []byte(u.ID), []byte{1})
	}
	return true, tx.delete(bucketDecisions, []byte(u.ID))
}

// DecisionNeeded reports whether the user awaits an administrator's decision.
func (tx *Tx) DecisionNeeded(user string) bool { return tx.raw(bucketDecisions, []byte(user)) != nil }

// DecisionsNeeded counts the users who await an administrator's decision.
func (tx *Tx) DecisionsNeeded() (n int) {
	for range tx.all(bucketDecisions, nil) {
		n++
	}
	return n
}

// needs is the feature level of the newest field that is set.
func (u *User) needs() FeatureLevel {
	if u != nil && (u.DirectoryID != "" || u.Retired || u.FormerName != "" || u.UpstreamID != "") {
		return Level5
	}
	return 0
}

func (c *UserCreated) needs() FeatureLevel    { return c.User.needs() }
func (c *InviteAccepted) needs() FeatureLevel { return c.NewUser.needs() }

func (c *Imported) needs() (level FeatureLevel) {
	for i := range c.Users {
		level = max(level, c.Users[i].needs())
	}
	for i := range c.Invites {
		level = max(level, c.Invites[i].needs())
	}
	for i := range c.Tokens {
		level = max(level, c.Tokens[i].needs())
	}
	settings := FeatureLevel(0)
	for i := range c.Templates {
		settings = max(settings, c.Templates[i].Spec.Level())
	}
	for i := range c.Containers {
		settings = max(settings, c.Containers[i].Spec.Level())
	}
	if settings >= ReleaseA3110a68 { // the levels of released fields are frozen for this command
		level = max(level, settings)
	}
	return level
}

// unbound is the user as stored at creation. Only bind sets a directory ID, so that the index is complete.
func (u User) unbound() User {
	u.DirectoryID, u.Retired = "", false
	return u
}
