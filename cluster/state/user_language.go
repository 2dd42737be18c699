package state

import (
	"regexp"

	"kiosc/cluster/fault"
)

// LanguageSet says in which language a user is spoken to; empty for the one that the browser asks for. The state takes
// any: which there are is known to the pages.
type LanguageSet struct {
	User     string // id
	Language string
}

var languageTag = regexp.MustCompile(`^([a-z]{2,3}(-[A-Za-z0-9]{2,8})?)?$`)

func (c *LanguageSet) apply(tx *Tx) (any, error) {
	if !languageTag.MatchString(c.Language) {
		return nil, fault.Field("language", "Enter a language code such as de or en.")
	}
	u, known, err := tx.User(c.User)
	if err != nil || !known {
		return nil, orNotFound(err, "There is no such user.")
	}
	u.Language = c.Language
	return nil, tx.putUser(u)
}
