package state

import (
	"bytes"
	"slices"
)

var bucketSubjects = bucket("subjects") // User.Subject → user id

// A provider that numbers people says who someone is whatever the name; see User.Subject. A subject belongs to one
// user.

// userOf finds the user whom someone from outside is: by the subject or directory ID, and else by the name.
func (tx *Tx) userOf(o *Outside) (u User, known bool, err error) {
	if o.Subject != "" {
		if id := tx.raw(bucketSubjects, []byte(o.Subject)); id != nil {
			return get[User](tx, bucketUsers, id)
		}
	}
	return tx.UserOfEntry(o.DirectoryID, o.Name)
}

// SubjectForgotten makes the next login with a user's name say who the user is, as after a move to another provider.
type SubjectForgotten struct {
	User string // id; empty for all users
}

// apply returns how many users it concerns.
func (c *SubjectForgotten) apply(tx *Tx) (any, error) {
	var users []User
	if c.User == "" {
		all, err := tx.Users()
		if err != nil {
			return nil, err
		}
		users = all
	} else {
		u, ok, err := tx.User(c.User)
		if err != nil || !ok {
			return nil, orNotFound(err, "There is no such user.")
		}
		users = append(users, u)
	}
	forgotten := 0
	for _, u := range users {
		if u.Subject == "" {
			continue
		}
		if err := tx.delete(bucketSubjects, []byte(u.Subject)); err != nil {
			return nil, err
		}
		u.Subject = ""
		if err := tx.putUser(u); err != nil {
			return nil, err
		}
		forgotten++
	}
	return forgotten, nil
}

// ProviderLogins returns the sessions that a logout at the OpenID provider refers to. Either argument may be empty. A
// subject's session that has no recorded provider session always matches.
func (tx *Tx) ProviderLogins(subject string, providerSession []byte) (list []Session, err error) {
	if subject == "" {
		err = each(tx, bucketSessions, nil, func(_ []byte, s Session) bool {
			if len(providerSession) > 0 && bytes.Equal(s.ProviderSession, providerSession) {
				list = append(list, s)
			}
			return true
		})
		return list, err
	}
	if id := tx.raw(bucketSubjects, []byte(subject)); id != nil {
		list, err = tx.SessionsOf(string(id))
	}
	return slices.DeleteFunc(list, func(s Session) bool {
		return len(providerSession) > 0 && len(s.ProviderSession) > 0 &&
			!bytes.Equal(s.ProviderSession, providerSession)
	}), err
}
