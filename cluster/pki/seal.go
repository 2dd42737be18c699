package pki

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// The first byte of everything sealed with XChaCha20-Poly1305.
const (
	sealFormat    = 1 // the nonce follows
	sealNumbered  = 2 // the number of the key follows, then the nonce
	numberBytes   = 8
	numberedBytes = numberBytes + chacha20poly1305.KeySize
)

// Key is a cluster key, which seals and opens secret values: 32 random bytes, for a key that has taken the place of
// another one behind its number of 8 bytes.
type Key []byte

// NextKey makes the key that takes the place of another one. Its number is random.
func NextKey() Key {
	key := make(Key, numberedBytes)
	for key.Number() == 0 {
		rand.Read(key) // never fails: the runtime ends the process where there is no randomness
	}
	return key
}

// Number tells keys of one cluster apart; the first one has 0.
func (k Key) Number() uint64 {
	if len(k) != numberedBytes {
		return 0
	}
	return binary.BigEndian.Uint64(k)
}

// Outdated tells whether another key has sealed a value.
func (k Key) Outdated(sealed []byte) bool { return SealedWith(sealed) != k.Number() }

// SealedWith is the number of the key that has sealed a value.
func SealedWith(sealed []byte) uint64 {
	if len(sealed) < 1+numberBytes || sealed[0] != sealNumbered {
		return 0
	}
	return binary.BigEndian.Uint64(sealed[1:])
}

// Seal is Seal with this key.
func (k Key) Seal(plain []byte, context string) ([]byte, error) { return Seal(k, plain, context) }

// Open is Open with this key.
func (k Key) Open(sealed []byte, context string) ([]byte, error) { return Open(k, sealed, context) }

// Seal encrypts plain so that only the same key and context open it.
func Seal(key, plain []byte, context string) ([]byte, error) {
	head, secret := headOf(key)
	aead, err := chacha20poly1305.NewX(secret)
	if err != nil {
		return nil, fmt.Errorf("sealing: %w", err)
	}
	begin := len(head) + aead.NonceSize()
	sealed := append(make([]byte, 0, begin+len(plain)+aead.Overhead()), head...)[:begin]
	rand.Read(sealed[len(head):])
	return aead.Seal(sealed, sealed[len(head):], plain, associated(head, context)), nil
}

// Open is the reverse of Seal.
func Open(key, sealed []byte, context string) ([]byte, error) {
	head, secret := headOf(key)
	aead, err := chacha20poly1305.NewX(secret)
	if err != nil {
		return nil, fmt.Errorf("decrypting a secret: %w", err)
	}
	begin := len(head) + aead.NonceSize()
	if len(sealed) == 0 || sealed[0] != sealFormat && sealed[0] != sealNumbered {
		return nil, errors.New("decrypting a secret: unknown format")
	}
	if len(sealed) < begin || !bytes.HasPrefix(sealed, head) {
		return nil, errOtherKey
	}
	plain, err := aead.Open(nil, sealed[len(head):begin], sealed[begin:], associated(head, context))
	if err != nil {
		return nil, errOtherKey
	}
	return plain, nil
}

var errOtherKey = errors.New("decrypting a secret: it was encrypted with a different key or context")

// headOf is what values begin with that a key has sealed, and the key without its number.
func headOf(key Key) (head, secret []byte) {
	if len(key) != numberedBytes {
		return []byte{sealFormat}, key
	}
	return append([]byte{sealNumbered}, key[:numberBytes]...), key[numberBytes:]
}

func associated(head []byte, context string) []byte { return append(slices.Clip(head), context...) }
