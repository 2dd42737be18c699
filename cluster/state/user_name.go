package state

import (
	"errors"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/rangetable"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// A user name stands for one person whatever its case: nobody shall be given a role, or be trusted, for a name that
// looks like someone else's. That holds from feature level 3 on. Names that differed in case only before then stay as
// they are, and are told apart by their case.

var (
	bucketUserNames = bucket("user_names") // user name → user id
	// bucketUserKeys exists from feature level 3.
	bucketUserKeys = bucket("user_keys") // UserKey, user name → user id
)

// knownLetters are the characters of the Unicode version that all managers know, whichever Go they were built with: of
// others, one would take for letters, or for capitals of each other, what another doesn't. What Unicode says of a
// character that it has doesn't change later.
var knownLetters = rangetable.Assigned("15.0.0")

// UserKey is the same for user names that differ in case only.
func UserKey(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// maxUserName is how many characters a user name has at most. As a count in the expressions below it would have each
// start of the program take a tenth of a second.
const maxUserName = 150

var (
	// asciiName are the names of local users before feature level 3.
	asciiName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@+-]*$`)
	localName = regexp.MustCompile(`^[\p{L}\p{N}][\p{L}\p{M}\p{N}._@+-]*$`)
	// outsideName are the names that directories may have: also with blanks and apostrophes within.
	outsideName = regexp.MustCompile(`^[\p{L}\p{N}][\p{L}\p{M}\p{N}._@+' -]*$`)
)

// ValidName reports whether someone who logs in in this way can have this name, by the rules of a feature level.
func ValidName(name string, auth AuthType, level FeatureLevel) bool {
	switch {
	case utf8.RuneCountInString(name) > maxUserName,
		strings.ContainsFunc(name, func(r rune) bool { return !unicode.Is(knownLetters, r) }):
		return false
	case auth != "" && auth != AuthLocal:
		return outsideName.MatchString(name) && !strings.HasSuffix(name, " ")
	case level < Level3:
		return asciiName.MatchString(name)
	}
	return localName.MatchString(name)
}

// UserByName returns a user by the name typed at login, in any case unless there are several whose names differ in case
// only.
func (tx *Tx) UserByName(name string) (u User, ok bool, err error) {
	if name == "" {
		return u, false, nil
	}
	if id := tx.raw(bucketUserNames, []byte(name)); id != nil {
		return get[User](tx, bucketUsers, id)
	}
	if ids := tx.namesakes(name); len(ids) == 1 {
		return get[User](tx, bucketUsers, []byte(ids[0]))
	}
	return u, false, nil
}

// namesakes are the ids of the users who have this name in any case.
func (tx *Tx) namesakes(name string) (ids []string) {
	prefix := append(key(UserKey(name)), 0)
	for _, id := range tx.all(bucketUserKeys, prefix) {
		ids = append(ids, string(id))
	}
	return ids
}

// freeUserName refuses a name that someone else has.
func (tx *Tx) freeUserName(u *User) error {
	if id := tx.raw(bucketUserNames, []byte(u.Name)); id != nil && string(id) != u.ID {
		return fault.New(fault.Conflict, "A user with this name already exists.")
	}
	for _, id := range tx.namesakes(u.Name) {
		if other, _, err := tx.User(id); err != nil || id != u.ID {
			return orConflict(err, msg.New(
				"A user named %s already exists. User names are not case-sensitive.", other.Name))
		}
	}
	return nil
}

// nameUser has the indices of names lead to the user.
func (tx *Tx) nameUser(u *User) error {
	err := tx.putRaw(bucketUserNames, []byte(u.Name), []byte(u.ID))
	if tx.FeatureLevel() < Level3 {
		return err
	}
	return errors.Join(err, tx.putRaw(bucketUserKeys, key(UserKey(u.Name), u.Name), []byte(u.ID)))
}

func (tx *Tx) unnameUser(u *User) error {
	return errors.Join(tx.delete(bucketUserNames, []byte(u.Name)),
		tx.delete(bucketUserKeys, key(UserKey(u.Name), u.Name)))
}

// indexUserNames fills bucketUserKeys once the feature level has it.
func (tx *Tx) indexUserNames() error {
	if tx.FeatureLevel() < Level3 {
		return nil
	}
	users, err := tx.Users()
	for i := range users {
		err = errors.Join(err, tx.nameUser(&users[i]))
	}
	return err
}
