package state

import (
	"bytes"
	"crypto/sha256"

	"kiosc/cluster/fault"
)

var bucketManagerSecrets = bucket("manager_secrets") // name → the sealed value

// Limits of what managers keep, in bytes.
const (
	maxManagerSecretName = 64
	maxManagerSecret     = 256 << 10
)

// TopicManagerSecrets wakes those who use what managers keep.
const TopicManagerSecrets = "manager-secrets"

// ManagerSecretSet keeps a secret that all managers use and nobody else sees, such as the keys of certificates, in
// place of the one of that name. What is in it only they know. It is refused if the one in place is another than
// that which its maker has seen.
type ManagerSecretSet struct {
	Name   string
	Sealed []byte
	// Was is the SHA-256 of the sealed value that is replaced; nil for none.
	Was []byte
}

func (c *ManagerSecretSet) apply(tx *Tx) (any, error) {
	if c.Name == "" || len(c.Name) > maxManagerSecretName || len(c.Sealed) == 0 || len(c.Sealed) > maxManagerSecret {
		return nil, fault.New(fault.Invalid, "The manager secret is empty or too long.")
	}
	if err := tx.checkSealed(c.Sealed); err != nil {
		return nil, err
	}
	if !bytes.Equal(c.Was, SealedSum(tx.ManagerSecret(c.Name))) {
		return nil, fault.New(fault.Conflict, "Another manager changed this secret concurrently.")
	}
	tx.touch(TopicManagerSecrets)
	return nil, tx.putRaw(bucketManagerSecrets, []byte(c.Name), c.Sealed)
}

// ManagerSecret returns what managers keep under a name, sealed; nil for nothing.
func (tx *Tx) ManagerSecret(name string) []byte {
	return bytes.Clone(tx.raw(bucketManagerSecrets, []byte(name)))
}

// SealedSum is by what a command names the sealed value that it replaces; nil for none.
func SealedSum(sealed []byte) []byte {
	if len(sealed) == 0 {
		return nil
	}
	sum := sha256.Sum256(sealed)
	return sum[:]
}
