package state

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

// bucketFormerNames attributes events, which are immutable and hold only a user name, to the right user after a rename.
var bucketFormerNames = bucket("former_names") // user name, number of its last event (8 bytes) → user id

// claimName gives an LDAP user the name of their directory entry. Other LDAP users lose that name, because the
// directory decides whose it is. The caller stores u.
func (tx *Tx) claimName(u *User, name string) error {
	if !ValidName(name, AuthLDAP, tx.FeatureLevel()) {
		return fault.New(fault.Invalid, "The user name in the directory is not valid in Kiosc.")
	}
	holders := tx.namesakes(name)
	if slices.Contains(holders, u.ID) {
		return nil
	}
	for _, id := range holders {
		holder, _, err := tx.User(id)
		if err != nil || holder.Auth() != AuthLDAP {
			return orConflict(err, "A user with this name already exists.")
		}
		if err := tx.releaseName(&holder); err != nil {
			return err
		}
	}
	if u.Name == name { // a new user
		return nil
	}
	return tx.rename(u, name, false)
}

// releaseName gives the user an unused placeholder name in the same domain, and stores the user.
func (tx *Tx) releaseName(u *User) error {
	local, domain := []rune(u.Name), ""
	if at := strings.LastIndexByte(u.Name, '@'); at >= 0 {
		local, domain = []rune(u.Name[:at]), u.Name[at:]
	}
	for sum := sha256.Sum256([]byte(u.ID)); ; sum = sha256.Sum256(sum[:]) {
		suffix := "+former-" + hex.EncodeToString(sum[:3]) + domain
		name := string(local[:min(len(local), max(1, maxUserName-utf8.RuneCountInString(suffix)))]) + suffix
		if len(tx.namesakes(name)) > 0 {
			continue
		}
		if err := tx.rename(u, name, true); err != nil {
			return err
		}
		return errors.Join(tx.delete(bucketDecisions, []byte(u.ID)), tx.putUser(*u))
	}
}

// rename changes the user's name to a free one and moves everything that is keyed by it. The caller stores u.
func (tx *Tx) rename(u *User, name string, retired bool) error {
	err := errors.Join(tx.unnameUser(u), tx.renameVisitor(u, name))
	last := tx.raw(store.Meta, metaEventNumber)
	if at := append(key(u.Name, ""), last...); last != nil && tx.raw(bucketFormerNames, at) == nil {
		err = errors.Join(err, tx.putRaw(bucketFormerNames, at, []byte(u.ID)))
	}
	if !u.Retired {
		u.FormerName = u.Name
	}
	u.Name, u.Retired = name, retired
	return errors.Join(err, tx.nameUser(u))
}

// renameVisitor moves the user's seats and times of last access to a new name.
func (tx *Tx) renameVisitor(u *User, name string) (err error) {
	for id := range tx.all(tx.layout().containers(), nil) {
		container := string(id)
		if last := tx.raw(bucketAccesses, key(container, u.Name)); last != nil {
			err = errors.Join(err, tx.putRaw(bucketAccesses, key(container, name), slices.Clone(last)),
				tx.delete(bucketAccesses, key(container, u.Name)))
		}
		s, seated, unreadable := get[seat](tx, bucketSeats, key(container, u.ID))
		if seated {
			s.User = name
			err = errors.Join(err, tx.put(bucketSeats, key(container, u.ID), s))
		}
		err = errors.Join(err, unreadable, tx.clear(bucketFailures, key(container, u.Name, "")))
	}
	return err
}

// NameHolder is a user who had a name up to and including the event with the number Until.
type NameHolder struct {
	User  User
	Until uint64
}

// NameHolders returns the users who have had a name, oldest first.
func (tx *Tx) NameHolders(name string) (holders []NameHolder, err error) {
	for k, id := range tx.all(bucketFormerNames, key(name, "")) {
		u, _, err := get[User](tx, bucketUsers, id)
		if err != nil {
			return nil, err
		}
		holders = append(holders, NameHolder{u, binary.BigEndian.Uint64(k[len(k)-8:])})
	}
	u, ok, err := tx.UserByName(name)
	if ok {
		holders = append(holders, NameHolder{u, math.MaxUint64})
	}
	return holders, err
}
