package pki

import (
	"bytes"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"golang.org/x/crypto/chacha20poly1305"
)

// Keys are the cluster keys that a manager has: one, or two while the cluster goes from one to the next. The first of
// them seals, and each opens what it has sealed.
type Keys []Key

// Seal is Seal with the first key.
func (k Keys) Seal(plain []byte, context string) ([]byte, error) {
	if len(k) == 0 {
		return nil, errors.New("cannot encrypt without a cluster key")
	}
	return k[0].Seal(plain, context)
}

// Open is Open with the key that has sealed the value.
func (k Keys) Open(sealed []byte, context string) ([]byte, error) {
	key, ok := k.Find(SealedWith(sealed))
	if !ok {
		return nil, errOtherKey
	}
	return key.Open(sealed, context)
}

// Find returns the key with a number.
func (k Keys) Find(number uint64) (Key, bool) {
	i := slices.IndexFunc(k, func(one Key) bool { return one.Number() == number })
	if i < 0 {
		return nil, false
	}
	return k[i], true
}

// Equal tells whether both have the same keys in the same order.
func (k Keys) Equal(other Keys) bool {
	return slices.EqualFunc(k, other, func(a, b Key) bool { return bytes.Equal(a, b) })
}

// keyBlock is the type of a key's PEM block.
const keyBlock = "KIOSC CLUSTER KEY"

// Marshal gives the keys' bytes, for a file or for WrapKey: those of a cluster's first key alone as they are, any
// others in PEM.
func (k Keys) Marshal() []byte {
	if len(k) == 1 && k[0].Number() == 0 {
		return k[0]
	}
	var text []byte
	for _, key := range k {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: key})...)
	}
	return text
}

// ParseKeys is the reverse of Marshal.
func ParseKeys(raw []byte) (keys Keys, err error) {
	if len(raw) == chacha20poly1305.KeySize {
		return Keys{raw}, nil
	}
	if !bytes.HasPrefix(raw, []byte("-----BEGIN ")) {
		return nil, wrongLength(raw)
	}
	for text := bytes.TrimSpace(raw); len(text) > 0; {
		block, rest := pem.Decode(text)
		if block == nil || block.Type != keyBlock || checkKey(block.Bytes) != nil {
			return nil, errors.New("the file is damaged or has an unknown format")
		}
		keys, text = append(keys, block.Bytes), bytes.TrimSpace(rest)
	}
	return keys, nil
}

func wrongLength(raw []byte) error {
	why := ""
	if len(bytes.TrimRight(raw, "\r\n")) == chacha20poly1305.KeySize {
		why = "; it has a trailing newline"
	}
	return fmt.Errorf("it has %d bytes instead of %d%s", len(raw), chacha20poly1305.KeySize, why)
}

func checkKey(key Key) error {
	if len(key) != chacha20poly1305.KeySize && len(key) != numberedBytes {
		return fmt.Errorf("a cluster key must have %d or %d bytes, not %d", chacha20poly1305.KeySize, numberedBytes,
			len(key))
	}
	return nil
}

// LoadOrCreateKeys reads the cluster keys from a file, or makes a cluster's first one there, which only the owner can
// read. It never replaces a key: of several callers at once all get the same. The file system must have hard links.
func LoadOrCreateKeys(path string) (Keys, error) {
	keys, err := LoadKeys(path)
	if !errors.Is(err, os.ErrNotExist) {
		return keys, err
	}
	keys = Keys{make(Key, chacha20poly1305.KeySize)}
	rand.Read(keys[0]) // never fails: the runtime ends the process where there is no randomness
	err = createFile(path, keys.Marshal())
	if errors.Is(err, os.ErrExist) {
		return LoadKeys(path)
	}
	if err != nil {
		return nil, err
	}
	return keys, nil
}

// ErrKeys says that a manager doesn't have the key of its cluster.
var ErrKeys = errors.New("copy the file from the data directory of another manager in this cluster, or from your own " +
	"backup")

// LoadKeys reads the cluster keys. The error is os.ErrNotExist where there are none, and ErrKeys where the file has
// something else.
func LoadKeys(path string) (Keys, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the cluster key: %w", err)
	}
	keys, err := ParseKeys(raw)
	if err != nil {
		return nil, fmt.Errorf("%s is not a valid cluster key: %w; %w", path, err, ErrKeys)
	}
	return keys, nil
}

// SaveKeys writes the cluster keys into a file that only the owner can read, whole or not at all. It replaces those
// that are there.
func SaveKeys(path string, keys Keys) error {
	if len(keys) == 0 {
		return errors.New("there is no cluster key to save")
	}
	for _, key := range keys {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	return WriteFile(path, keys.Marshal())
}

// Keyring has the keys of a running manager. They can be replaced while it is in use; its methods may be called from
// any goroutine.
type Keyring struct{ keys atomic.Pointer[Keys] }

// NewKeyring begins with some keys.
func NewKeyring(keys Keys) *Keyring {
	r := new(Keyring)
	r.Replace(keys)
	return r
}

// Keys are the present ones. The caller must not change them.
func (r *Keyring) Keys() Keys { return *r.keys.Load() }

// Replace takes other keys from now on.
func (r *Keyring) Replace(keys Keys) { r.keys.Store(&keys) }

// Seal is Keys.Seal with the present keys.
func (r *Keyring) Seal(plain []byte, context string) ([]byte, error) {
	return r.Keys().Seal(plain, context)
}

// Open is Keys.Open with the present keys.
func (r *Keyring) Open(sealed []byte, context string) ([]byte, error) {
	return r.Keys().Open(sealed, context)
}

// Outdated tells whether a value was sealed with another key than the one that seals now.
func (r *Keyring) Outdated(sealed []byte) bool { return r.Keys()[0].Outdated(sealed) }
