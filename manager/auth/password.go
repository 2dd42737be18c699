package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"

	"kiosc/cluster/msg"
)

const (
	argonThreads = 1
	saltBytes    = 16
	hashBytes    = 32
)

// Limits of a password, in characters and bytes.
const (
	MinPassword = 8
	MaxPassword = 1024
)

// hashing bounds how many hashes are computed at once, so that a flood of logins can't use up the memory.
var hashing = make(chan struct{}, 4)

// minDifferent is how many different characters a password needs.
const minDifferent = 4

// CheckPassword tells in a sentence why a new password of a user is refused; nil if it isn't.
func CheckPassword(user, password string) error {
	different := make(map[rune]bool)
	for _, r := range password {
		different[r] = true
	}
	switch {
	case utf8.RuneCountInString(password) < MinPassword:
		return msg.Error(msg.New("the password must have at least %d characters", MinPassword))
	case len(password) > MaxPassword:
		return msg.Error(msg.New("the password must not be longer than %d bytes", MaxPassword))
	case strings.EqualFold(user, password):
		return msg.Error("the password must not be the user name")
	case len(different) < minDifferent:
		return msg.Error(msg.New("the password must have at least %d different characters", minDifferent))
	}
	return nil
}

// HashPassword gives the argon2id hash in PHC form.
func HashPassword(password string) (string, error) {
	salt := make([]byte, saltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", fmt.Errorf("generating a salt: %w", err)
	}
	sum := argon2.IDKey([]byte(password), salt, argonTime, argonMemory, argonThreads, hashBytes)
	return phc(salt, sum), nil
}

func phc(salt, sum []byte) string {
	return ownCost + base64.RawStdEncoding.EncodeToString(salt) + "$" + base64.RawStdEncoding.EncodeToString(sum)
}

// nobody is compared with where there is no such user, so that the answer takes as long. No password is known to fit.
var nobody = phc(make([]byte, saltBytes), make([]byte, hashBytes))

// VerifyPassword tells whether the password fits the hash. With an empty hash it takes as long and is always false. The
// error is ctx's, when too many hashes are computed at the moment.
func VerifyPassword(ctx context.Context, hash, password string) (bool, error) {
	select {
	case hashing <- struct{}{}:
		defer func() { <-hashing }()
	case <-ctx.Done():
		return false, fmt.Errorf("waiting to check a password: %w", ctx.Err())
	}
	exists := hash != ""
	if !exists {
		hash = nobody
	}
	if len(password) > MaxPassword {
		password = ""
		exists = false
	}
	same, err := compare(hash, password)
	return same && exists, err
}

var errHashForm = errors.New("the stored password hash has an unknown format")

// fits tells whether a password fits a hash that was read.
type fits func(password string) (bool, error)

func compare(hash, password string) (bool, error) {
	right, err := readHash(hash)
	if err != nil {
		return false, err
	}
	return right(password)
}

func readHash(hash string) (fits, error) {
	name, rest, _ := strings.Cut(hash, "$")
	if name == "" {
		return readArgon(hash)
	}
	if django, ok := djangoHashes[name]; ok {
		return django(rest)
	}
	return nil, errHashForm
}

// CheckHash tells whether VerifyPassword can use a hash that was made elsewhere.
func CheckHash(hash string) error {
	_, err := readHash(hash)
	return err
}

// ownCost begins every hash that HashPassword makes.
var ownCost = fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$", argon2.Version, argonMemory, argonTime, argonThreads)

// Outdated tells whether a hash is to be made anew once its password is known: it has another form or cost than those
// of HashPassword.
func Outdated(hash string) bool { return hash != "" && !strings.HasPrefix(hash, ownCost) }

// The most that an argon2id hash from elsewhere may cost. Django's have 100 MiB, two passes and eight threads.
const (
	maxArgonMemory  = 1 << 20 // KiB
	maxArgonTime    = 64
	maxArgonThreads = 64
)

func readArgon(hash string) (fits, error) {
	var version, threads int
	var memory, time uint32
	parts := strings.Split(hash, "$")
	if len(parts) != 6 || parts[1] != "argon2id" {
		return nil, errHashForm
	}
	if _, err := fmt.Sscanf(parts[2]+" "+parts[3], "v=%d m=%d,t=%d,p=%d", &version, &memory, &time,
		&threads); err != nil {
		return nil, fmt.Errorf("reading a password hash: %w", err)
	}
	salt, err1 := base64.RawStdEncoding.DecodeString(parts[4])
	want, err2 := base64.RawStdEncoding.DecodeString(parts[5])
	if err := errors.Join(err1, err2); err != nil {
		return nil, fmt.Errorf("reading a password hash: %w", err)
	}
	if version != argon2.Version || memory > maxArgonMemory || time < 1 || time > maxArgonTime || threads < 1 ||
		threads > maxArgonThreads || len(want) < 4 {
		return nil, errHashForm
	}
	return func(password string) (bool, error) {
		return same(argon2.IDKey([]byte(password), salt, time, memory, uint8(threads), uint32(len(want))), want), nil
	}, nil
}

func same(a, b []byte) bool { return subtle.ConstantTimeCompare(a, b) == 1 }
