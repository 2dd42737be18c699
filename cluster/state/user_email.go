package state

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var bucketEmailClaims = bucket("email_claims") // user id → EmailClaim

// A confirmation code is valid for emailCodeLife, and a user can request maxEmailCodes in that time.
const (
	emailCodeLife = 24 * time.Hour
	maxEmailCodes = 5
)

// EmailClaim is an address that its user has not confirmed. It is kept apart from User.Email, which identifies the user
// to apps, in searches and to those who add members.
type EmailClaim struct {
	// Address is empty if the record only remembers Sent.
	Address string `cbor:",omitempty"`
	// Invited means that the account was created by an invitation to Address. That is no proof, because the inviter
	// also has the link. It suffices for notifications, since the inviter can email the address anyway.
	Invited bool `cbor:",omitempty"`
	// Hash is that of the last code, if one was sent to Address.
	Hash []byte `cbor:",omitempty"`
	// Sent has the times of the recent codes, oldest first.
	Sent []time.Time `cbor:",omitempty"`
}

// AwaitsCode reports whether a code is valid.
func (c *EmailClaim) AwaitsCode(at time.Time) bool {
	return len(c.Hash) > 0 && at.Sub(c.Sent[len(c.Sent)-1]) < emailCodeLife
}

// EmailClaimOf returns a user's unconfirmed address, if any.
func (tx *Tx) EmailClaimOf(user string) (EmailClaim, error) {
	claim, _, err := get[EmailClaim](tx, bucketEmailClaims, []byte(user))
	return claim, err
}

// NoticeAddress returns the address that a user's notifications are sent to, if any.
func (tx *Tx) NoticeAddress(u *User) (string, error) {
	claim, err := tx.EmailClaimOf(u.ID)
	if u.Email == "" && claim.Invited {
		return claim.Address, err
	}
	return u.Email, err
}

// ChoosesEmail reports whether the user's address is managed here, and not by a directory, provider or upstream site.
func (u *User) ChoosesEmail() bool { return u.Auth() == AuthLocal && !u.Upstream }

func (tx *Tx) emailOwner(id string) (User, EmailClaim, error) {
	u, ok, err := tx.User(id)
	if err != nil || !ok {
		return u, EmailClaim{}, orNotFound(err, "There is no such user.")
	}
	if !u.ChoosesEmail() {
		return u, EmailClaim{}, fault.New(fault.Conflict, "Your email address is managed externally. Change it there.")
	}
	claim, err := tx.EmailClaimOf(id)
	return u, claim, err
}

// keepInvitedAddress gives a new account the address of its invitation, unless it has one.
func (tx *Tx) keepInvitedAddress(u *User, i *Invite) error {
	if tx.FeatureLevel() < Level7 || u.Email != "" {
		return nil
	}
	return tx.put(bucketEmailClaims, []byte(u.ID), EmailClaim{Address: i.Email, Invited: true})
}

// dropEmailClaim keeps the times of the codes, so that it does not lift their limit.
func (tx *Tx) dropEmailClaim(user string) error {
	claim, err := tx.EmailClaimOf(user)
	if err != nil || claim.Address == "" {
		return err
	}
	return tx.put(bucketEmailClaims, []byte(user), EmailClaim{Sent: claim.Sent})
}

// EmailEntered stores the address that a user has entered as a claim. The current address stays until the claim is
// confirmed, and entering it again withdraws the claim. An empty address removes both.
type EmailEntered struct {
	User  string // id
	Email string
	// Hash is that of the code which is about to be sent; empty if the site has no mail server.
	Hash []byte
	At   time.Time
}

func (c *EmailEntered) apply(tx *Tx) (any, error) {
	u, claim, err := tx.emailOwner(c.User)
	if err != nil {
		return nil, err
	}
	f := validate.New(tx.FeatureLevel())
	validate.Text(f, "email", c.Email, 254)
	if err := f.Err(); err != nil {
		return nil, err
	}
	if c.Email == "" || c.Email == u.Email {
		u.Email = c.Email
		return nil, errors.Join(tx.dropEmailClaim(u.ID), tx.putUser(u))
	}
	claim.Invited = claim.Invited && sameAddress(claim.Address, c.Email)
	claim.Address, claim.Hash = c.Email, c.Hash
	claim.Sent = slices.DeleteFunc(claim.Sent, func(at time.Time) bool { return c.At.Sub(at) >= emailCodeLife })
	if len(c.Hash) > 0 {
		if len(claim.Sent) >= maxEmailCodes {
			return nil, fault.New(fault.TooMany, msg.New("You can request at most %d confirmation codes in 24 hours. "+
				"Try again later, or ask an administrator to set your address.", maxEmailCodes))
		}
		claim.Sent = append(claim.Sent, c.At)
	}
	return nil, tx.put(bucketEmailClaims, []byte(u.ID), claim)
}

// EmailConfirmed makes a user's claim the address of the account.
type EmailConfirmed struct {
	User string // id
	Hash []byte // of the code
	At   time.Time
}

func (c *EmailConfirmed) apply(tx *Tx) (any, error) {
	u, claim, err := tx.emailOwner(c.User)
	if err != nil {
		return nil, err
	}
	if !claim.AwaitsCode(c.At) || !bytes.Equal(claim.Hash, c.Hash) {
		return nil, fault.Field("code", "This code is incorrect or has expired. Enter the code from the latest "+
			"email, or save the address again to get a new one.")
	}
	u.Email = claim.Address
	return nil, errors.Join(tx.dropEmailClaim(u.ID), tx.putUser(u))
}
