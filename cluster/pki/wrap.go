package pki

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"
)

// A wrapped key:
//
//	offset 0    1 byte    form, 1: argon2id, then XChaCha20-Poly1305
//	offset 1    4 bytes   argon2id's memory in KiB, big-endian
//	offset 5    1 byte    its passes
//	offset 6    1 byte    its lanes
//	offset 7    16 bytes  salt
//	offset 23             the keys, see Keys.Marshal, as Seal gives them
const (
	wrapForm  = 1
	wrapHead  = 23
	saltBytes = 16
	wrapLanes = 2
	// What a forged file may cost those who open it: 256 MiB and a few seconds.
	maxWrapMemory = 256 << 10
	maxWrapPasses = 16
	maxWrapLanes  = 16
)

const wrapContext = "wrapped-cluster-key"

// ErrPassphrase says that a passphrase doesn't open a wrapped key.
var ErrPassphrase = errors.New("the passphrase is wrong, or the wrapped key is damaged")

// WrapKeys encrypts cluster keys with a passphrase, which takes about a tenth of a second and 64 MiB.
func WrapKeys(keys Keys, passphrase string) ([]byte, error) {
	head := binary.BigEndian.AppendUint32([]byte{wrapForm}, wrapMemory)
	head = append(head, wrapPasses, wrapLanes)
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	head = append(head, salt...)
	sealed, err := Seal(stretch(passphrase, head), keys.Marshal(), wrapContext)
	if err != nil {
		return nil, err
	}
	return append(head, sealed...), nil
}

// UnwrapKeys is the reverse of WrapKeys. The error is ErrPassphrase where the passphrase is another, which can't be
// told from most kinds of damage.
func UnwrapKeys(wrapped []byte, passphrase string) (Keys, error) {
	if len(wrapped) > 0 && wrapped[0] != wrapForm {
		return nil, fmt.Errorf("the wrapped key has the unknown format %d; upgrade Kiosc", wrapped[0])
	}
	if len(wrapped) < wrapHead {
		return nil, errors.New("the wrapped key is truncated")
	}
	memory, passes, lanes := binary.BigEndian.Uint32(wrapped[1:]), wrapped[5], wrapped[6]
	if memory > maxWrapMemory || passes < 1 || passes > maxWrapPasses || lanes < 1 || lanes > maxWrapLanes {
		return nil, fmt.Errorf("the wrapped key is damaged: invalid argon2id parameters (%d KiB, %d passes, %d "+
			"lanes)", memory, passes, lanes)
	}
	raw, err := Open(stretch(passphrase, wrapped[:wrapHead]), wrapped[wrapHead:], wrapContext)
	if err != nil {
		return nil, ErrPassphrase
	}
	keys, err := ParseKeys(raw)
	if err != nil {
		return nil, fmt.Errorf("reading the wrapped key: %w", err)
	}
	return keys, nil
}

func stretch(passphrase string, head []byte) []byte {
	return argon2.IDKey([]byte(passphrase), head[7:wrapHead], uint32(head[5]), binary.BigEndian.Uint32(head[1:]),
		head[6], chacha20poly1305.KeySize)
}
