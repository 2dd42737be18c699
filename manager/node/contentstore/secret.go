package contentstore

import (
	"context"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
)

// secretName is the site secret's name among the managers' secrets, which key rotation reseals and backups contain.
const secretName = "content-store"

// CreateSecret creates the site secret unless it exists. It never changes afterwards.
func CreateSecret(ctx context.Context, node *consensus.Node, keys *pki.Keyring) error {
	exists := false
	if err := node.Store().View(func(tx *state.Tx) error {
		exists = tx.ManagerSecret(secretName) != nil
		return nil
	}); err != nil || exists {
		return err
	}
	secret := make([]byte, 32)
	rand.Read(secret)
	sealed, err := keys.Seal(secret, state.ManagerSecretContext(secretName))
	if err != nil {
		return err
	}
	_, err = node.Propose(ctx, &state.ManagerSecretSet{Name: secretName, Sealed: sealed})
	if fault.CodeOf(err) == fault.Conflict { // another manager was first
		return nil
	}
	return err
}

// Key derives 32 bytes from the site secret. The same purpose always yields the same key, also after a key rotation or
// a restore. The key exists whenever Store succeeds.
func (s *Service) Key(purpose string) (key []byte, err error) {
	err = s.cfg.Node.Store().View(func(tx *state.Tx) error {
		key, err = DeriveKey(tx, s.cfg.Keys.Keys(), purpose)
		return err
	})
	return key, err
}

// DeriveKey is Service.Key for any state, such as that of a backup.
func DeriveKey(tx *state.Tx, keys pki.Keys, purpose string) ([]byte, error) {
	sealed := tx.ManagerSecret(secretName)
	if sealed == nil {
		return nil, errTooEarly
	}
	secret, err := keys.Open(sealed, state.ManagerSecretContext(secretName))
	if err != nil {
		return nil, err
	}
	return hkdf.Key(sha256.New, secret, nil, purpose, 32)
}
