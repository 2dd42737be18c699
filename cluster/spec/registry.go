package spec

import (
	"strings"

	"github.com/distribution/reference"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// Limits of a registry login.
const (
	MaxRegistryUser     = 255
	MaxRegistryPassword = 8 << 10 // bytes; some are signed tokens
)

// The names of the fields.
const (
	FieldRegistryUser     = "registry_user"
	FieldRegistryPassword = "registry_password"
)

// registrySecretPrefix cannot be part of a variable's name, so no variable can refer to a registry password.
const registrySecretPrefix = "registry="

// RegistrySecret returns the key of the registry password among a container's secrets, or "" if it has no login. The
// key includes the repository, so that an editor cannot send the password elsewhere or pull other images with it.
func (s *Spec) RegistrySecret() string {
	if s.RegistryUser == "" {
		return ""
	}
	repository := s.Repository
	if named, err := reference.ParseNormalizedNamed(repository); err == nil {
		repository = named.Name()
	}
	return registrySecretPrefix + repository + " " + s.RegistryUser
}

// IsRegistrySecret reports whether a key of a container's secrets is that of a registry password.
func IsRegistrySecret(key string) bool { return strings.HasPrefix(key, registrySecretPrefix) }

// TakeRegistryPassword replaces an entered password with Masked and returns it. It returns "" if none was entered.
func (s *Spec) TakeRegistryPassword() (password string) {
	entered := strings.TrimSpace(s.RegistryPassword)
	if entered != Masked {
		password = entered
	}
	if s.RegistryPassword = ""; entered != "" && notation.Trim(s.RegistryUser) != "" {
		s.RegistryPassword = Masked
	}
	return password
}

func registryUserField() Value {
	return nullTextField(MaxRegistryUser, func(s *Spec) *string { return &s.RegistryUser }).cleaned(notation.Trim)
}

// registryPasswordField is write-only: its text and JSON never have the password.
func registryPasswordField() Value {
	shown := func(s *Spec) string {
		if s.RegistryPassword == "" {
			return ""
		}
		return Masked
	}
	v := Value{Input: InputPassword, MaxText: MaxRegistryPassword, Text: shown}
	v.SetText = func(s *Spec, text string) msg.Text {
		if text != "" { // forms cannot show the stored password, so an empty field keeps it
			s.RegistryPassword = text
		}
		return ""
	}
	v.check = func(f validate.Result, name string, s *Spec) {
		if s.RegistryPassword != shown(s) {
			f.Add(name, "The registry password must be encrypted before it is stored.")
		}
	}
	return v.null(shown, func(s *Spec, text string) { s.RegistryPassword = text })
}
