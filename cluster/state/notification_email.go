package state

import (
	"cmp"

	"kiosc/cluster/fault"
)

var bucketMails = bucket("notice_mails") // project id or "" for all, user id → Mails

// Mails says how a user wants to be sent notices.
type Mails string

// The ways to be sent notices. The empty one is, for a project, that of all projects, and for all projects MailsSoon.
const (
	MailsSoon  Mails = "soon"
	MailsDaily Mails = "daily" // one mail a day
	MailsNever Mails = "never" // pages have them
	MailsOff   Mails = "off"   // no notices at all of this project, not even on pages
)

// MailsSet says how a user wants to be sent the notices of a project, or of all. With a choice for a project the user
// gets its notices also without being its owner or delegate.
type MailsSet struct {
	User    string // id
	Project string // id; empty for all that have no choice of their own
	Mails   Mails
}

func (c *MailsSet) apply(tx *Tx) (any, error) {
	switch c.Mails {
	case "", MailsSoon, MailsDaily, MailsNever:
	case MailsOff:
		if c.Project == "" {
			return nil, fault.Field("mails", "Notifications can only be turned off per project.")
		}
	default:
		return nil, fault.Field("mails", "Choose soon, daily or never. For a project, you can also choose off.")
	}
	if _, known, err := tx.User(c.User); err != nil || !known {
		return nil, orNotFound(err, "There is no such user.")
	}
	if c.Project != "" {
		if p, known, err := tx.Project(c.Project); err != nil || !known || p.Type != TypeProject {
			return nil, orNotFound(err, "There is no such project.")
		}
	}
	at := key(c.Project, c.User)
	if c.Mails == "" {
		return nil, tx.delete(bucketMails, at)
	}
	return nil, tx.put(bucketMails, at, c.Mails)
}

// MailsOf is what a user has chosen for a project, or for all with ""; empty for no choice.
func (tx *Tx) MailsOf(user, project string) (Mails, error) {
	m, _, err := get[Mails](tx, bucketMails, key(project, user))
	return m, err
}

// MailsFor is how a user is sent the notices of a project, or those of none.
func (tx *Tx) MailsFor(user, project string) (Mails, error) {
	general, err := tx.MailsOf(user, "")
	if err != nil || project == "" {
		return cmp.Or(general, MailsSoon), err
	}
	own, err := tx.MailsOf(user, project)
	return cmp.Or(own, general, MailsSoon), err
}
